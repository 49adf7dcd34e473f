/// The form of messages between servers.
package enum WireFormat: String, CaseIterable, Sendable {
  /// Frames over TCP; JSON over HTTP to servers without frames.
  case tcp
  /// Always as JSON over HTTP.
  case http
}
