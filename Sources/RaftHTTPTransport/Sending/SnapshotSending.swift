/// How snapshots are sent to other servers.
public enum SnapshotSending: Hashable, Sendable {
  /// In pieces of up to `bytesMax` bytes, one message each.
  ///
  /// Lost pieces are sent again, so a broken connection costs one piece. The sender holds one piece
  /// in memory, the receiver two.
  case pieces(bytesMax: Int)

  /// In one message.
  ///
  /// Both sides hold the whole snapshot in memory, and each byte takes up to four in the message,
  /// so the snapshot must be small.
  case whole

  /// Pieces of 1 MiB.
  public static let standard = SnapshotSending.pieces(bytesMax: 1 << 20)
}
