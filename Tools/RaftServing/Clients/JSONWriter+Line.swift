package import RaftJSON

extension JSONWriter {
  /// An object as one line of a program's output; the body writes its members.
  package static func line(_ members: (inout JSONWriter) -> Void) -> String {
    var writer = JSONWriter()
    writer.object(members)
    return String(decoding: writer.finish(), as: UTF8.self) + "\n"
  }
}
