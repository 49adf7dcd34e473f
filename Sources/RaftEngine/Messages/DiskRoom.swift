/// How many bytes of writes a member's disk can still take.
public struct DiskRoom: Hashable, Sendable, Codable {
  /// For writes that add data; 0 while the disk is nearly full.
  public var forGrowth: Int
  /// For writes that add none, and may therefore use a part of the reserve.
  public var forDeletion: Int

  /// Creates a room.
  public init(forGrowth: Int, forDeletion: Int) {
    (self.forGrowth, self.forDeletion) = (forGrowth, forDeletion)
  }

  /// More bytes than any disk has, and few enough to be added.
  @inline(__always)
  package static var bytesMax: Int { 1 << 60 }
  /// The room of a member that reports none.
  package static var unlimited: Self { Self(forGrowth: Self.bytesMax, forDeletion: Self.bytesMax) }
  package static var zero: Self { Self(forGrowth: 0, forDeletion: 0) }

  /// What is left after so many bytes.
  package func less(_ byteCount: Int) -> Self {
    func left(of room: Int) -> Int { max(0, min(max(0, room), Self.bytesMax) - byteCount) }
    return Self(forGrowth: left(of: self.forGrowth), forDeletion: left(of: self.forDeletion))
  }
}
