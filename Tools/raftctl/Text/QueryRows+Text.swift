import RaftJSON
import RaftService

extension QueryRows.Value {
  /// The value for a table, which still has to escape it.
  var text: String {
    switch self {
    case .null: "NULL"
    case .integer(let number): "\(number)"
    case .real(let number): "\(number)"
    case .text(let text): text
    case .blob(let bytes): "x'\(EntryLine.hexadecimal(bytes.prefix(ApplicationText.cellMax)))'"
    }
  }

  func write(to writer: inout JSONWriter) {
    switch self {
    case .null: writer.null()
    case .integer(let number): writer.number(number)
    case .real(let real):
      if let number = JSONNumber(real) { writer.number(number) } else { writer.string("\(real)") }
    case .text(let text): writer.string(text)
    case .blob(let bytes): writer.object { $0.member("hex", EntryLine.hexadecimal(bytes)) }
    }
  }
}
