import Foundation
import RaftHTTP

/// The receiver of a message: an `http` or `https` URL, or `HOST:PORT`, which means `http://HOST:PORT/`.
///
/// The URL is rebuilt with the host in ``address``, so `URLSession` connects to the very host that was checked.
struct Receiver {
  let url: URL
  /// A name is in lower case, and an IP address in its shortest form.
  let address: SocketAddress

  /// Fails for other schemes, and for a URL with a user or a password.
  init?(_ text: String) {
    let isAddress: Bool = (try? SocketAddress(parsing: text)) != nil
    guard var parts = URLComponents(string: isAddress ? "http://\(text)/" : text),
      let scheme = parts.scheme?.lowercased(), let usualPort = ["http": 80, "https": 443][scheme],
      parts.user == nil, parts.password == nil,
      let host = parts.encodedHost?.lowercased(), !host.contains("%"),
      let port = UInt16(exactly: parts.port ?? usualPort), port != 0,
      let address = try? SocketAddress(host: host, port: port)
    else { return nil }
    parts.scheme = scheme
    parts.encodedHost = address.host.contains(":") ? "[\(address.host)]" : address.host
    guard let url = parts.url else { return nil }
    self.url = url
    self.address = address
  }
}

/// The hosts and ports to which the servers may send.
struct AllowedReceivers {
  static let variable: String = "ALLOWED_RECEIVERS"

  /// `nil` allows all.
  private var addresses: Set<SocketAddress>?

  /// Reads entries of the form `HOST:PORT`, or `HOST` for the ports 80 and 443; `nil` allows all receivers.
  init(_ entries: [String]?) throws(WebhookError) {
    guard let entries else { return }
    self.addresses = []
    for entry in entries {
      let hasPort: Bool = (try? SocketAddress(parsing: entry)) != nil
      for text in hasPort ? [entry] : ["\(entry):80", "\(entry):443"] {
        guard !text.contains("/"), let receiver = Receiver(text) else {
          throw WebhookError("\(Self.variable) takes HOST or HOST:PORT, not '\(entry)'")
        }
        self.addresses?.insert(receiver.address)
      }
    }
  }

  /// Why nothing may be sent to this receiver; `nil` if it is allowed.
  func rejection(of receiver: Receiver) -> String? {
    if self.addresses?.contains(receiver.address) ?? true { return nil }
    return "\(receiver.address) is not in \(Self.variable)"
  }
}

/// An error with a reason for the log and for the status of a message.
struct WebhookError: Error, Equatable, CustomStringConvertible {
  let description: String

  init(_ description: String) { self.description = description }
}
