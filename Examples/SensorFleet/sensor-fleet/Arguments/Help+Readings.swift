import RaftCommandLine

extension Help {
  /// The options that say how times are meant.
  private static let timeOptions = [
    Option(
      "time-zone", "ZONE",
      "The zone of times without an offset: +01:00, or a name such as Europe/Paris. Default: UTC."),
    Option(
      "time-unit", "WORD",
      "What numbers as times count: s, ms, us, ns, or excel for the days of spreadsheets. Default: "
        + "what their size tells."),
    Option(
      "date-order", "WORD", "How dates such as 03/04/2026 are meant: dmy, mdy or ymd."),
  ]

  static let ingest = Help(
    summary: "Stores the readings of a table.",
    operands: ["FILE.csv"],
    options: Self.clientOptions + [
      Option("dry-run", nil, "Store nothing; say how the table is understood."),
      Option("device", "NAME", "The device, if no column names it."),
      Option(
        "device-column", "NAME",
        "The column with the device, or several separated by commas. Default: device, or another "
          + "usual name."),
      Option(
        "name-column", "NAME",
        "The column that says what a row measured. Default: metric, or another usual name."),
      Option(
        "time-column", "NAME",
        "The column with the time, or those with date and time: DATE,TIME. Default: time, or other "
          + "usual names."),
      Option("skip", "NAMES", "Columns to ignore, separated by commas."),
      Option("missing", "NUMBERS", "Numbers that mean no value, separated by commas: -999,9999."),
    ] + Self.timeOptions + [
      Option("decimal", "WORD", "The mark before the fraction of numbers: point or comma."),
      Option(
        "encoding", "NAME",
        "The encoding, such as latin1 or gb18030. Default: UTF-8, or UTF-16 where it shows."),
      Option("batch", "N", "How many readings are sent at once. Default: 500."),
      Option("concurrency", "N", "How many batches are in flight. Default: 8."),
    ],
    text: """
      Reads tables and JSON as programs export them, also compressed with gzip; '-' is standard
      input. Cells are separated by commas, semicolons, tabs, bars or spaces. Titles may be above
      the header, and units in it or below. Each column with numbers is a value; in a long table,
      one column names the value of each row. The members of JSON objects are columns, nested ones
      named OUTER.INNER. Ambiguous input is rejected, and the error names the option that resolves
      it. Rows that cannot be stored are listed; the others are stored. If a device has two readings
      with the same timestamp, the later row counts, so a corrected table can be stored again.
      """,
    examples: [
      "sensor-fleet ingest readings.csv --device-column moteid",
      "sensor-fleet ingest station.csv --device roof --time-zone Europe/Paris --dry-run",
    ])

  static let keep = Help(
    summary: "Sets for how many days the fleet keeps readings.",
    operands: ["DAYS"],
    options: Self.clientOptions + [
      Option("yes", nil, "Confirm that older readings are removed permanently.").commandLineOnly
    ],
    text: """
      Without this command nothing is ever removed, and 'forever' returns to that. The age of a
      reading counts from its own time, and whole days go at midnight in UTC. Older readings are
      rejected. No member of the fleet may be of the first released version, which does not know the
      command.
      """,
    examples: ["sensor-fleet keep 365 --yes", "sensor-fleet keep forever"])

  static let query = Help(
    summary: "Prints what a device measured within a window of time.",
    operands: ["DEVICE"],
    options: Self.clientOptions + [
      Option("from", "TIME", "The start time. Required."),
      Option("to", "TIME", "The end time, exclusive. Required."),
      Option("value", "NAME", "Only this value."),
      Option("aggregate", "WORD", "none, count, min, max, mean, sum or last. Default: none."),
      Option("every", "MS", "Aggregate parts of the window of this length, not the whole."),
    ] + Self.timeOptions,
    text: """
      Times are written as in tables: 2026-11-21T07:30:00Z, 2026-11-21 07:30, 21 Nov 2026, or a
      number since 1970.
      """,
    examples: [
      "sensor-fleet query mote-7 --from 2026-11-21 --to 2026-11-22 --value temperature \\",
      "                   --aggregate mean --every 3600000",
    ])

  static let devices = Help(
    summary: "Lists the devices, with their values and the times of their readings.",
    operands: ["[PREFIX]"],
    options: Self.clientOptions,
    text: "With PREFIX, only devices whose names begin with it.",
    examples: ["sensor-fleet devices", "sensor-fleet devices mote-"])

  static let export = Help(
    summary: "Writes readings as a table that 'ingest' takes back.",
    operands: ["[DEVICE…]"],
    options: Self.clientOptions + [
      Option("prefix", "NAME", "The devices whose names begin like this. Default: all."),
      Option("from", "TIME", "The start time. Default: that of the first reading."),
      Option("to", "TIME", "The end time, exclusive. Default: no end."),
      Option("out", "FILE", "Where the table goes, once it is complete. Default: standard output."),
    ] + Self.timeOptions,
    text: """
      The table is CSV in UTF-8, with the columns time, device, metric and value. Each row has one
      number, with all its digits, and its time in UTC. A name that a spreadsheet would take for a
      formula gets an apostrophe in front. While shards are lost, the rest is written, to
      FILE.incomplete with --out, and the exit status is 4.
      """,
    examples: [
      "sensor-fleet export --out all.csv",
      "sensor-fleet export \"Boiler 1\" --from 2026-11-01 --to 2026-12-01 | gzip > november.csv.gz",
    ])
}
