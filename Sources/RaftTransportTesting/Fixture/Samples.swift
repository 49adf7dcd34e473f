internal import Raft

/// Messages for the cases, in which every field has a value of its own.
enum Samples {
  /// A message header with all that a node knows after a while.
  static let contact = Contact(
    cluster: ClusterID(high: 0x0102_0304_0506_0708, low: .max, generation: 3), sender: 1,
    senderIncarnation: Incarnation(.max), receiver: 2, receiverIncarnation: Incarnation(7),
    leadershipRule: .manyPerTerm)
  /// A message header of a node without a membership.
  static let bareContact = Contact(cluster: nil, sender: 1, receiver: 2)
  static let contacts = [contact, bareContact]

  static let leader = LeaderID(term: 4_000_000_000_000, node: 1)
  static let vote = Vote(leader: leader, isCommitted: true)
  static let earlier = LeaderID(term: 3_999_999_999_999, node: 3)

  static func position(_ index: UInt64) -> LogID {
    LogID(leader: self.leader, index: LogIndex(index))
  }

  /// A joint membership with all kinds of members, in which no field has its default.
  static let membership: Membership = {
    do {
      return try Membership(
        configurations: [[1, 2, 3], [2, 3, 4]],
        members: [
          Member(id: 1, address: "[2001:db8::1]:22001", name: "north"),
          Member(
            id: 2, address: "storage-2.example:22002", name: "s\u{FC}d",
            metadata: ["api": "https://storage-2.example", "note": "\"\\\n"],
            incarnation: Incarnation(1)),
          Member(id: 3, address: "storage-3.example:22003"),
          Member(id: 4, address: "storage-4.example:22004", role: .witness),
          Member(id: 5, address: "storage-5.example:22005", isPromotedWhenCaughtUp: true),
        ],
        leavingRule: .drop(except: [1]),
        terms: Membership.Terms(
          cluster: contact.cluster, leadershipRule: .onePerTerm, largestPromise: 1_500_000_000,
          featureLevel: 0x0002_0303))
    } catch {
      preconditionFailure("the membership of the cases is none: \(error)")
    }
  }()

  // MARK: Appends

  /// Entries of one leadership.
  static func entries(
    from first: UInt64, _ payloads: [[UInt8]], kind: EntryKind = .command,
    by leader: LeaderID = Samples.leader
  ) -> EntrySlice {
    var ends: [UInt32] = []
    var bytes: [UInt8] = []
    for payload in payloads {
      bytes += payload
      ends.append(UInt32(bytes.count))
    }
    return EntrySlice(
      EntryChunk(
        run: EntryRun(
          leader: leader, first: LogIndex(first), count: payloads.count, byteCount: bytes.count,
          kind: kind, timestamp: Timestamp(nanoseconds: 1_700_000_000_123_456_789 + first)),
        bytes: bytes, ends: ends))
  }

  /// An entry with the membership.
  static func membershipEntry(at index: UInt64) -> EntrySlice {
    EntrySlice(
      EntryChunk(
        emptyPayloads: EntryRun(
          leader: self.leader, first: LogIndex(index), count: 1, byteCount: 0, kind: .membership,
          timestamp: Timestamp(nanoseconds: 1_700_000_001_000_000_000), membership: self.membership)
      ))
  }

  /// An append with these entries, or a heartbeat.
  static func append(
    _ entries: [EntrySlice], contact: Contact = Samples.contact, session: UInt64 = 77
  ) -> AppendRequest {
    let first = entries.first?.first.rawValue ?? 12
    return AppendRequest(
      contact: contact,
      header: AppendHeader(
        vote: self.vote,
        previous: first == 0 ? nil : LogID(leader: self.earlier, index: LogIndex(first - 1)),
        committed: LogID(leader: self.earlier, index: 5), promise: 1_234_567_891, session: session),
      entries: entries)
  }

  // MARK: Snapshots

  /// Bytes that repeat only after a long while.
  static func content(_ count: Int) -> [UInt8] {
    var state: UInt64 = 0x9E37_79B9_7F4A_7C15
    var bytes: [UInt8] = []
    // In debug builds this is several times faster than mapping a range.
    while bytes.count < count {
      state = state &* 6_364_136_223_846_793_005 &+ 1_442_695_040_888_963_407
      bytes.append(UInt8(truncatingIfNeeded: state &>> 56))
    }
    return bytes
  }

  /// A snapshot with this content.
  static func snapshot(
    _ content: [UInt8], contact: Contact = Samples.contact, form: SnapshotMeta.Form = .data
  ) -> SnapshotRequest {
    SnapshotRequest(
      contact: contact, vote: self.vote,
      snapshot: SnapshotMeta(
        lastLogID: self.position(900),
        membership: LoggedMembership(logID: self.position(800), membership: self.membership),
        timestamp: Timestamp(nanoseconds: 1_700_000_002_000_000_001), form: form,
        byteCount: UInt64(content.count), contentHash: content.isEmpty ? 0 : 0xFEDC_BA98_7654_3210),
      // An odd size, so that pieces do not line up with messages.
      content: PieceReader(content, size: 100_003))
  }
}
