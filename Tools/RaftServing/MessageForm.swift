/// The form of messages between servers.
package enum MessageForm: String, CaseIterable, Sendable {
  /// Frames over TCP; JSON over HTTP to servers without frames.
  case tcp
  /// Always as JSON over HTTP.
  case http
}
