import Foundation
import RaftHTTP

/// The receiver of a message: an `http` or `https` URL, or `HOST:PORT`, which means `http://HOST:PORT/`.
///
/// The ``origin`` is built from the ``address``, so libcurl connects to the very host and port that were checked.
struct Receiver {
  /// The URL with its scheme and host in their usual forms, and with the rest as it was given.
  let url: String
  /// A name is in lower case, and an IP address in its shortest form.
  let address: SocketAddress
  /// The scheme, the host and the port, as in `https://example.com:443`.
  let origin: String
  /// The path and the query, for the request line.
  let target: String

  /// Fails for other schemes, and for a URL with a user, a password or a control character.
  init?(_ text: String) {
    let isAddress: Bool = (try? SocketAddress(parsing: text)) != nil
    let text: String = isAddress ? "http://\(text)/" : text
    guard let slashes = text.unicodeScalars.firstRange(of: "://".unicodeScalars) else { return nil }
    let end: String.Index =
      text.unicodeScalars[slashes.upperBound...].firstIndex(where: "/?#".unicodeScalars.contains)
      ?? text.endIndex
    // `URLComponents` gets only what precedes the path, since it would change the escapes in the rest.
    guard !text.utf8.contains(where: { $0 < 0x20 || $0 == 0x7f }),
      let parts = URLComponents(string: String(text.unicodeScalars[..<end])),
      let scheme = parts.scheme?.lowercased(), let usualPort = ["http": 80, "https": 443][scheme],
      parts.user == nil, parts.password == nil,
      let host = parts.encodedHost?.lowercased(), !host.contains("%"),
      let port = UInt16(exactly: parts.port ?? usualPort), port != 0,
      let address = try? SocketAddress(host: host, port: port)
    else { return nil }
    let rest: String = Self.escaping(text.utf8[end...])
    let target = String(rest.prefix { $0 != "#" })
    let bareHost: String = address.host.contains(":") ? "[\(address.host)]" : address.host
    self.address = address
    self.origin = "\(scheme)://\(address)"
    self.url = (parts.port == nil ? "\(scheme)://\(bareHost)" : self.origin) + rest
    self.target = target.hasPrefix("/") ? target : "/\(target)"
  }

  /// Percent-encodes spaces and all beyond ASCII, which a request line cannot have, and nothing else.
  private static func escaping(_ bytes: some Sequence<UInt8>) -> String {
    bytes.reduce(into: "") { text, byte in
      if byte == UInt8(ascii: " ") || byte >= 0x80 {
        text += "%\(String(byte, radix: 16, uppercase: true))"
      } else {
        text.unicodeScalars.append(Unicode.Scalar(byte))
      }
    }
  }
}

/// The hosts and ports to which the servers may send.
struct AllowedReceivers {
  static let variable: String = "ALLOWED_RECEIVERS"

  private var addresses: Set<SocketAddress> = []

  /// Reads entries of the form `HOST:PORT`, or `HOST` for the ports 80 and 443.
  init(_ entries: [String]) throws(WebhookError) {
    for entry in entries {
      let hasPort: Bool = (try? SocketAddress(parsing: entry)) != nil
      for text in hasPort ? [entry] : ["\(entry):80", "\(entry):443"] {
        guard !text.contains("/"), let receiver = Receiver(text) else {
          throw WebhookError("\(Self.variable) takes HOST or HOST:PORT, not '\(entry)'")
        }
        self.addresses.insert(receiver.address)
      }
    }
  }

  /// Why nothing may be sent to this receiver; `nil` if it is allowed.
  func rejection(of receiver: Receiver) -> String? {
    if self.addresses.contains(receiver.address) { return nil }
    return "\(receiver.address) is not in \(Self.variable)"
  }
}

/// An error with a reason for the log and for the status of a message.
struct WebhookError: Error, Equatable, CustomStringConvertible {
  let description: String

  init(_ description: String) { self.description = description }
}
