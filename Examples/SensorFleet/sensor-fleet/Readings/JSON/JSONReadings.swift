import RaftJSON

/// Readings as JSON, in the forms that devices and other programs send.
///
/// ```json
/// {"device":"mote-7","time":1795246200000,"values":{"temperature":21.5}}
/// {"device":"mote-7","time":"2026-11-21T07:30:00Z","temperature":21.5}
/// {"temperature":[{"ts":1795246200000,"value":"21.5"}]}
/// ```
///
/// There may be one, an array, an array as the member `readings`, or one in each line. The third form
/// needs the device as an option. Only a reading with `values` and no unknown members may be without
/// a time; then it is of the present.
enum JSONReadings {
  /// Parses all readings; each is a row.
  ///
  /// - Parameters:
  ///   - bytes: The text.
  ///   - now: The present, in milliseconds.
  ///   - options: What the readings do not say.
  ///   - entriesMax: How many names and values it may have; 4 MiB of readings have fewer.
  ///   - drain: Called after each row; it may remove the rows so far.
  /// - Throws: ``JSONError`` if the text is no JSON, or has no readings.
  static func parse(
    _ bytes: [UInt8], now: Int64, _ options: ReadingOptions = ReadingOptions(),
    entriesMax: Int = 3 << 19, drain: (inout ParsedRows) -> Void = { _ in }
  ) throws(JSONError) -> ParsedRows {
    let bytes: [UInt8] = NonFiniteNumbers.quoted(in: bytes)
    var rows = ParsedRows()
    var row = 0
    do throws(JSONError) {
      let root = try JSONDocument(bytes, sealing: [], entriesMax: entriesMax).root
      try JSONReading.each(in: root) { reading in
        row += 1
        rows.take(row) { leftOut throws(FieldError) in
          try reading.reading(now: now, options, &leftOut)
        }
        drain(&rows)
      }
    } catch {
      // Several values, one in each line, are no JSON text together.
      func document(_ line: ArraySlice<UInt8>) throws(JSONError) -> JSONDocument {
        try JSONDocument(Array(line), sealing: [], entriesMax: entriesMax)
      }
      // The first one may be broken, but then the text must not be a list.
      let lines = bytes.split(separator: UInt8(ascii: "\n"), maxSplits: 3).prefix(3)
      let isList = lines.first?.contains(UInt8(ascii: "[")) == true
      guard bytes.contains(UInt8(ascii: "\n")),
        lines.prefix(isList ? 1 : 3).contains(where: {
          ($0 == lines[0] || $0.first == UInt8(ascii: "{")) && (try? document($0)) != nil
        })
      else { throw error }
      var rest = bytes[...]
      while !rest.isEmpty {
        let line = rest.prefix { $0 != UInt8(ascii: "\n") }
        rest = rest.dropFirst(line.count + 1)
        row += 1
        guard line.contains(where: { !" \r\t".utf8.contains($0) }) else { continue }
        rows.take(row) { leftOut throws(FieldError) in
          let reading = try Self.field("line") { () throws(JSONError) in
            JSONReading(try document(line).root)
          }
          return try reading.reading(now: now, options, &leftOut)
        }
        drain(&rows)
      }
    }
    return rows
  }

  /// Calls the body, and names the field if its value is not of the expected kind.
  static func field<Value>(
    _ name: String, _ body: () throws(JSONError) -> Value
  ) throws(FieldError) -> Value {
    do throws(JSONError) {
      return try body()
    } catch {
      throw FieldError(name, "\(error)")
    }
  }
}
