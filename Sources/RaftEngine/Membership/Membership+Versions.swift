// Versions are stored in fields that every release preserves: the feature level and the metadata.
// So they survive leaders, stores and transports that do not know about versions.
extension Membership.Terms {
  /// The versions that a state machine can have.
  package static let machineVersions = 1...Int(UInt16.max)

  /// The version of the state machine under which the commands after this membership are applied.
  ///
  /// It is at least 1, and never decreases.
  public package(set) var machineVersion: Int {
    get { Int(self.featureLevel >> 16) + 1 }
    set { self.featureLevel = UInt32(newValue - 1) << 16 | self.featureLevel & 0xffff }
  }

  /// Which library the members run: 1 until a node that records versions has led; then 3 if all
  /// members report a version, or 2 while some may not.
  package var libraryLevel: Int {
    get { Int(self.featureLevel & 0xff) }
    set { self.featureLevel = self.featureLevel & ~0xff | UInt32(newValue) }
  }

  /// Whether a mark may replace a snapshot: no member runs a library without marks, and the cluster
  /// cannot be downgraded to one.
  package var allowsMarks: Bool {
    self.libraryLevel >= 3 && (self.featureLevel & 0x100 != 0 || self.machineVersion > 1)
  }

  /// Whether the log may have envelopes after this membership, which older libraries cannot read.
  ///
  /// It is never switched off again.
  package var hasEnvelopes: Bool { self.featureLevel & 0x200 != 0 }

  /// Sets ``hasEnvelopes``.
  package mutating func allowEnvelopes() { self.featureLevel |= 0x200 }

  /// Whether an operation in memory that throws is undone after this membership, which older libraries do not do.
  ///
  /// The other rules of release 0.8.0 for applying entries begin with it too. It is never switched off again.
  package var undoesFailures: Bool { self.featureLevel & 0x400 != 0 }

  /// Sets ``undoesFailures``.
  package mutating func undoFailures() { self.featureLevel |= 0x400 }

  /// Whether the restore with which the cluster has begun holds the pending side effects and timers.
  package var holdsRestoredWork: Bool {
    get { self.featureLevel & 0x800 != 0 }
    set { self.featureLevel = self.featureLevel & ~0x800 | (newValue ? 0x800 : 0) }
  }

  /// The feature level of a new cluster.
  package static let initialFeatureLevel: UInt32 = 0x100 | 3

  /// Whether a replica rejects unknown fields in commands and snapshots under this membership.
  package var checksFields: Bool { self.libraryLevel >= 2 }
}

extension Member {
  private static let versionKey = "raft.machine-version"

  /// The newest version of the state machine that this member supports, as a leader last recorded
  /// it; 1 if none did.
  public package(set) var machineVersion: Int {
    get { self.metadata[Self.versionKey].flatMap { Int($0) } ?? 1 }
    set { self.metadata[Self.versionKey] = newValue > 1 ? String(newValue) : nil }
  }
}

/// A version of the state machine that some members do not support.
public struct VersionShortfall: Hashable, Sendable, Codable {
  /// The version that is needed.
  public let version: Int
  /// The members that run an older version, or have not announced theirs; sorted by ID.
  public let members: [NodeID]

  /// Describes which members lack a version.
  public init(version: Int, members: [NodeID]) {
    self.version = version
    self.members = members
  }
}

extension VersionShortfall: CustomStringConvertible {
  /// What is missing, and what to do.
  public var description: String {
    let nodes = self.members.map { "node \($0)" }.joined(separator: ", ")
    return """
      version \(self.version) of the state machine is needed, and \(nodes) did not announce support \
      for it: upgrade, start or remove \(self.members.count == 1 ? "that server" : "those servers")
      """
  }
}
