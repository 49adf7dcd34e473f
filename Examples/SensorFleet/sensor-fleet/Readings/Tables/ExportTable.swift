/// The table that `export` writes: one number in each row, and columns with one meaning.
///
/// The names of devices and values stand in cells, never in the head, where `time` or `t (°C)` would
/// mean something else.
enum ExportTable {
  /// The cells of the first row, by which the table is recognized.
  static let head = ["time", "device", "metric", "value"]

  /// The first row.
  static let headRow = Self.head.joined(separator: ",") + "\n"

  /// A row; `time` is already formatted, since several rows share it.
  static func row(time: String, device: String, name: String, _ value: Double) -> String {
    "\(time),\(Self.cell(device)),\(Self.cell(name)),\(Self.number(value))\n"
  }

  /// Whether a spreadsheet takes the text for a formula, or would without its leading apostrophes.
  private static func isFormula(_ text: String) -> Bool {
    text.utf8.first { $0 != UInt8(ascii: "'") }.map("=+-@".utf8.contains) == true
  }

  /// The name that was written as this cell.
  static func name(in cell: String) -> String {
    cell.utf8.first == UInt8(ascii: "'") && Self.isFormula(cell)
      ? String(cell.unicodeScalars.dropFirst()) : cell
  }

  /// The name as a cell; it has no line breaks.
  private static func cell(_ name: String) -> String {
    let text = Self.isFormula(name) ? "'" + name : name
    guard text.utf8.contains(where: { ",\"".utf8.contains($0) }) else { return text }
    // By bytes: a quote and an accent behind it are one character.
    let quote = UInt8(ascii: "\"")
    let bytes = text.utf8.flatMap { $0 == quote ? [quote, quote] : [$0] }
    return "\"" + String(decoding: bytes, as: UTF8.self) + "\""
  }

  /// The shortest text that is read back as the same number.
  private static func number(_ value: Double) -> String {
    let text = "\(value)"
    return text.hasSuffix(".0") ? String(text.dropLast(2)) : text
  }
}
