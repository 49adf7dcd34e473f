/// The method of a request, such as `GET` or `POST`; case matters.
public struct HTTPMethod: RawRepresentable, Hashable, Sendable {
  /// The method's name in the request line.
  public let rawValue: String

  /// Creates a method; the name must be a token of HTTP to be sent.
  public init(rawValue: String) {
    self.rawValue = rawValue
  }

  /// Reads a resource.
  public static let get = HTTPMethod(rawValue: "GET")
  /// Reads a resource's header fields only.
  public static let head = HTTPMethod(rawValue: "HEAD")
  /// Sends data to be processed.
  public static let post = HTTPMethod(rawValue: "POST")
  /// Replaces a resource.
  public static let put = HTTPMethod(rawValue: "PUT")
  /// Changes part of a resource.
  public static let patch = HTTPMethod(rawValue: "PATCH")
  /// Removes a resource.
  public static let delete = HTTPMethod(rawValue: "DELETE")
  /// Asks for the supported methods.
  public static let options = HTTPMethod(rawValue: "OPTIONS")
  /// Returns the request as it arrived.
  public static let trace = HTTPMethod(rawValue: "TRACE")

  /// Whether it is idempotent, and so safe to retry (RFC 9110 §9.2.2).
  public var isIdempotent: Bool {
    switch self {
    case .get, .head, .put, .delete, .options, .trace: true
    default: false
    }
  }
}

extension HTTPMethod: CustomStringConvertible {
  /// The method's name.
  public var description: String { self.rawValue }
}
