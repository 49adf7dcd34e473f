/// The versions in which this module writes its formats.
package enum CodecVersions {
  /// The names of the formats, with their versions.
  package static let all: [(name: String, version: Int)] = [
    ("frames", Int(FrameHeader.newestVersion)),
    ("membership", Int(MembershipFormat.newestVersion)),
    ("log segment", Int(SegmentFormat.newestVersion)),
    ("snapshot file", Int(SnapshotFileEncoder.newestVersion)),
  ]
}
