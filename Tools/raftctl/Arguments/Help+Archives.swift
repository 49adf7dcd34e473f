import RaftCommandLine

extension Help {
  static let listWrites = Help(
    summary: "Lists the writes in an archived log, to find the point before a mistake.",
    operands: ["DIR"],
    options: [
      Option(
        "since", "TIME",
        "'2027-01-02 09:30:00Z', a time with another zone, or '10m ago'. Required."),
      Option("until", "TIME", "The last time that is listed, or 'end'. Default: end."),
      Option("group", "NAME", "Only this group of a host. Default: all."),
      tableFormat,
    ],
    text: """
      DIR is the directory of a BackupSchedule with logEvery, or that of one cluster in there. No server
      is asked. Each line has a write's time, group, entry, size and operation, oldest first. To undo a
      write, give its 'point before' to 'backup replay --until'. In JSON, each write is one object on one
      line.

      For a state in SQLite, the log has the changed pages instead of the operations, so a line has no
      name, and can stand for several concurrent writes.

      On a host, the list also has each request to create, restore, replace or remove a group, even one
      that changed nothing, such as the creation of a group that exists.

      Standard error says where the archive has gaps in the range, and where it ends. The exit status is
      1 if a file is faulty, and 3 if there is no such group.
      """,
    examples: [
      "raftctl backup writes /backups --since '1h ago' --group acme",
      "raftctl backup writes /backups --since '2027-01-02 09:25Z' --until '2027-01-02 09:35Z'",
    ])
}
