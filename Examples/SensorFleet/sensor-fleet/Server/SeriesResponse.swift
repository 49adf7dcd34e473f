import RaftJSON

/// The response to a query; it holds only its own rows, however many values they stand for.
struct SeriesResponse {
  /// One value, or the aggregate of a part of the window.
  private struct Row {
    let time: Int64
    /// For a mean, the sum.
    var value: Double
    var count = 1
  }

  /// How many rows all values together have in a response with a limit.
  static let pieceRowsMax = 1 << 19

  private let query: SeriesQuery
  private var rows: [String: [Row]] = [:]
  /// The final rows of a response without a limit, as pieces of text that end with a comma.
  private var texts: [String: [[UInt8]]] = [:]
  private(set) var textBytes = 0

  /// Reads a device's shard; `nil` if it has no reading of the device.
  ///
  /// - Parameter bytesMax: Reading ends when ``textBytes`` is larger.
  init?(
    to query: SeriesQuery, from content: ShardContent, bytesMax: Int = .max
  ) throws(StoreError) {
    self.query = query
    var scan = SeriesScan(content, of: query.device, in: query.from..<query.end, named: query.name)
    while self.next == nil, self.textBytes <= bytesMax, let piece = try scan.next() {
      for (name, series) in piece {
        Self.add(series, to: &self.rows[name, default: []], query)
        guard query.limit == nil else { continue }
        // The last row may still change.
        let rows = self.rows[name, default: []]
        self.keep(rows.dropLast(), of: name)
        self.rows[name] = rows.suffix(1)
      }
    }
    if self.rows.isEmpty, try !content.knows(query.device) { return nil }
  }

  /// How many rows are not text yet.
  var count: Int { self.rows.values.reduce(0) { $0 + $1.count } }

  /// The time at which all values end, since one has more rows than the limit; the next query
  /// begins with it.
  private var next: Int64? {
    guard let wanted = self.query.limit, !self.rows.isEmpty else { return nil }
    let limit = min(wanted, max(1, Self.pieceRowsMax / self.rows.count))
    return self.rows.values.compactMap { $0.count > limit ? $0[limit].time : nil }.min()
  }

  private static func add(_ series: SeriesTable.Series, to rows: inout [Row], _ query: SeriesQuery)
  {
    for (time, value) in zip(series.times, series.values) {
      let start = query.rowTime(of: time)
      let last = rows.count - 1
      guard last >= 0, rows[last].time == start else {
        rows.append(Row(time: start, value: value))
        continue
      }
      rows[last].count += 1
      switch query.aggregate {
      case .none, .last, .count: rows[last].value = value
      case .min: rows[last].value = min(rows[last].value, value)
      case .max: rows[last].value = max(rows[last].value, value)
      case .sum, .mean: rows[last].value += value
      }
    }
  }

  private func number(of row: Row) -> Double {
    switch self.query.aggregate {
    case .count: Double(row.count)
    case .mean: row.value / Double(row.count)
    case .none, .last, .min, .max, .sum: row.value
    }
  }

  private mutating func keep(_ rows: ArraySlice<Row>, of name: String) {
    guard !rows.isEmpty else { return }
    var text = Array(self.text(of: rows))
    text[text.count - 1] = UInt8(ascii: ",")
    self.texts[name, default: []].append(text)
    self.textBytes += text.count
  }

  /// The rows as an array without its opening bracket.
  private func text(of rows: ArraySlice<Row>) -> ArraySlice<UInt8> {
    var writer = JSONWriter()
    writer.array(rows) { self.write($1, to: &$0) }
    return writer.finish().dropFirst()
  }

  /// The response as JSON.
  var json: [UInt8] {
    let next = self.next
    var json = Array(#"{"device":\#(JSON.string(self.query.device)),"values":{"#.utf8)
    json.reserveCapacity(self.rows.keys.reduce(self.textBytes + 1024) { $0 + $1.utf8.count + 64 })
    for (name, rows) in self.rows.sorted(by: { $0.key < $1.key }) {
      let shown = rows.prefix { $0.time < next ?? .max }
      if shown.isEmpty { continue }
      json += "\(json.last == UInt8(ascii: "{") ? "" : ",")\(JSON.string(name)):[".utf8
      for text in self.texts[name] ?? [] { json += text }
      json += self.text(of: shown)
    }
    json += (next.map { #"},"next":\#($0)}"# } ?? "}}").utf8
    return json
  }

  private func write(_ row: Row, to writer: inout JSONWriter) {
    writer.array([0, 1]) { writer, index in
      if index == 0 {
        writer.number(row.time)
      } else {
        JSONNumber(self.number(of: row)).map { writer.number($0) } ?? writer.null()
      }
    }
  }
}
