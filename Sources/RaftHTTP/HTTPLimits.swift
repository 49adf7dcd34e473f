/// The largest accepted message; larger ones are rejected.
public struct HTTPLimits: Equatable, Sendable {
  /// The length of the first line in bytes.
  public var startLineBytes: Int
  /// The length of all header and trailer fields in bytes.
  public var headerBytes: Int
  /// The number of header fields.
  public var headerCount: Int
  /// The length of the body in bytes.
  public var bodyBytes: Int

  /// Creates limits; the defaults suit an application's port.
  public init(
    startLineBytes: Int = 8 << 10, headerBytes: Int = 32 << 10, headerCount: Int = 100,
    bodyBytes: Int = 1 << 20
  ) {
    self.startLineBytes = startLineBytes
    self.headerBytes = headerBytes
    self.headerCount = headerCount
    self.bodyBytes = bodyBytes
  }

  /// The limits of an application's port: bodies of at most 1 MiB.
  public static let api = HTTPLimits()
  /// The limits between servers of one cluster: bodies of at most 64 MiB.
  public static let replication = HTTPLimits(bodyBytes: 64 << 20)
}
