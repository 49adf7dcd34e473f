import Raft
import RaftHTTPTransport
import RaftJSON

/// An error of a write in a shape that all released clients know, with members that they ignore.
struct WriteFailure: Error, JSONShape, Sendable {
  let error: WriteError
  /// The cause, if the error's name does not say it.
  var message: String?
  /// The quota that the write would exceed.
  var quota: Int?

  init(_ error: WriteError, _ message: String? = nil, quota: Int? = nil) {
    (self.error, self.message, self.quota) = (error, message, quota)
  }

  init(json: JSONNode) throws(JSONError) {
    self.init(try WriteError(json: json))
    guard let content = try JSONVariant(json).content, content.kind == .object else { return }
    self.message = try content.optional("message")?.string()
    self.quota = try content.optional("quota")?.int()
  }

  func write(to writer: inout JSONWriter) {
    guard let message, let document = try? JSONDocument(self.error.jsonBytes()),
      let variant = try? JSONVariant(document.root),
      case .object(var content)? = try? variant.content?.json()
    else { return writer.write(self.error) }
    content["message"] = .string(message)
    content["quota"] = self.quota.map { .number(JSONNumber($0)) }
    writer.object { $0.member(variant.name, JSON.object(content)) }
  }
}
