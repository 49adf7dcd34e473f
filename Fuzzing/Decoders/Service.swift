import RaftConcurrency

@testable import Raft
@testable import RaftCluster
@testable import RaftCodec
@testable import RaftCoordination
@testable import RaftService

extension Decoder {
  /// What servers with peers send and store, and what operators send them.
  static var service: [Decoder] {
    [
      Decoder("backups", backups, write: Self.bytes(of:), read: Self.backup),
      Decoder(
        "host-backups",
        oneOf: [
          Decoder("manifest", [hostBackup], write: { $0.manifest }, read: Self.manifest),
          Decoder(
            "name", [ScheduledBackup(number: 7, time: 1_800_000_000, node: 2)],
            write: { Array($0?.name.utf8 ?? "".utf8) },
            read: { ScheduledBackup(String(decoding: $0, as: UTF8.self)) }),
          Decoder("listing", [listing], write: { $0?.bytes ?? [] }, read: BackupListing.init),
        ]),
      Decoder(
        "log-archive",
        oneOf: [
          Decoder(
            "file", [archiveFile, shortEnds], write: Self.bytes(of:), read: Self.archiveFile),
          Decoder(
            "name", [ArchiveName(number: 7, time: 1_800_000_000, node: 2, tag: 5, kind: .base)],
            write: { Array($0?.text.utf8 ?? "".utf8) },
            read: { ArchiveName(String(decoding: $0, as: UTF8.self)) }),
          Decoder(
            "point",
            [
              RestorePoint.end, .index(7), .time(Timestamp(nanoseconds: 1_800_000_000_123_000_000)),
            ],
            write: { Array($0.description.utf8) }, read: Self.point),
          Decoder(
            "call", archiveCalls, write: { [UInt8](encoding: $0) }, read: { try $0.decoded() }),
          Decoder(
            "response", archiveResponses, write: { [UInt8](encoding: $0) },
            read: Self.archiveResponse),
          Decoder(
            "payload", corpus: archivedPayloads, memoryMax: 2 * Self.limit,
            accepts: Self.isArchivedWrite),
        ]),
      Decoder(
        "envelopes", envelopes, write: Self.bytes(of:),
        read: { bytes in
          var reader = PayloadReader(bytes)
          return try WriteEnvelope(from: &reader)
        }),
      Decoder(
        "change-entries", changeEntries, write: { $0?.bytes ?? ChangeEntry.placeholder },
        read: { bytes in
          var reader = PayloadReader(bytes)
          return try ChangeEntry(from: &reader)
        }),
      Decoder(
        "forwarded-batches",
        oneOf: [
          Decoder("batch", batches, write: { $0.bytes }, read: { try ForwardedBatch($0) }),
          Decoder(
            "reply", [.accepted, .notLeading, .rejected(ClusterError(.overloaded, "full"))],
            write: { $0.bytes }, read: { ForwardedBatch.Reply($0) }),
          Decoder(
            "shared", [SharedParts(batches.map { .init(group: 7, bytes: $0.bytes) })],
            write: { $0.bytes }, read: { try SharedParts($0) }),
        ]),
      Decoder("service-calls", oneOf: serviceCalls),
      // Only a node writes the state, so the bytes stay as they are.
      Decoder(
        "service-states", [nil, 3].map(serviceState) + [4, 5, 6, 7, 8].map(applicationState),
        write: { $0 },
        read: Self.checked(serviceState:)),
      Decoder("actions", [[], actions], write: { $0.bytes }, read: { try [Action](decoding: $0) }),
      Decoder("responses", responses, write: Self.bytes(of:), read: Self.responses(in:)),
    ]
  }

  private static let serviceLeader = LeaderID(term: 3, node: 2)
  private static let serviceMember = Member(id: 2, address: "a:1", incarnation: Incarnation(4))

  private static var serviceMeta: SnapshotMeta {
    let terms = Membership.Terms(cluster: ClusterID(high: 5, low: 6), featureLevel: 0x303)
    guard let membership = try? Membership(voters: [Self.serviceMember], terms: terms) else {
      fatalError("one voter is a membership")
    }
    let logID = LogID(leader: Self.serviceLeader, index: 9)
    return SnapshotMeta(
      lastLogID: logID, membership: LoggedMembership(logID: logID, membership: membership))
  }

  // MARK: Backups

  private static let listing = BackupListing(
    of: "/backups/1", listed: [ScheduledBackup(number: 1, time: 1_800_003_600, node: 1)],
    vanished: [ScheduledBackup(number: 7, time: 1_800_000_000, node: 2)])

  private struct WholeBackup: Equatable {
    var header: BackupHeader
    var meta: SnapshotMeta
    var content: [UInt8]
  }

  private static var backups: [WholeBackup] {
    [0, 3, 100].map { count in
      WholeBackup(
        header: BackupHeader(isLocal: count == 3, node: 2, createdAt: .epoch, machine: "Tape"),
        meta: Self.serviceMeta, content: (0..<count).map { UInt8($0) })
    }
  }

  private static func bytes(of backup: WholeBackup) -> [UInt8] {
    var (writer, header) = (ByteWriter(), backup.header)
    var encoder = SnapshotFileEncoder(SnapshotDescription(meta: backup.meta), into: &writer)
    encoder.encode(content: backup.content, into: &writer)
    _ = encoder.finish(into: &writer)
    header.byteCount = UInt64(BackupHeader.size + writer.count)
    return header.encoded + writer.bytes
  }

  private static func backup(_ bytes: [UInt8]) throws -> WholeBackup {
    var head = Array(bytes.prefix(BackupHeader.size))
    if head.count == BackupHeader.size {
      head.store(UInt64(bytes.count), at: 8)
      head.store(CRC32C.checksum(of: head, in: 0..<head.count - 4), at: head.count - 4)
    }
    let file = head + Self.sealed(snapshot: Array(bytes.dropFirst(head.count)))
    var scan = try BackupScan("it", size: file.count) { Array(file[$1..<$1 + $0]) }
    var content: [UInt8] = []
    while let piece = try scan.next() { content += piece }
    guard let (info, meta) = scan.result else { throw Rejected() }
    // A name that is not UTF-8 is not written back as it was.
    let header = BackupHeader(
      isLocal: info.isLocal, node: info.node, createdAt: info.createdAt, machine: "")
    return WholeBackup(header: header, meta: meta, content: content)
  }

  private static var hostBackup: HostBackupInfo {
    let backup = BackupInfo(
      cluster: nil, node: 2, createdAt: .epoch, lastLogID: Self.serviceMeta.lastLogID,
      isLocal: false, machine: "Tape", machineVersion: 1, byteCount: 300, checksum: 4)
    return HostBackupInfo(
      cluster: ClusterID(high: 5, low: 6), node: 1, createdAt: .epoch, machineVersion: 2,
      groups: [
        .init(name: "a", backup: backup, number: 1), .init(name: "ä/", backup: backup, number: 9),
      ])
  }

  private static func manifest(_ bytes: [UInt8]) throws -> HostBackupInfo {
    var bytes = bytes
    let end = bytes.count - 4
    if end >= 0 { bytes.store(CRC32C.checksum(of: bytes, in: 0..<end), at: end) }
    return try HostBackupInfo(manifest: bytes, at: "it")
  }

  // MARK: Writes

  static var envelopes: [WriteEnvelope] {
    let key = WriteEnvelope.Key(text: "order-1", fingerprint: 3, lifetime: 4)
    let fence = WriteEnvelope.Fence(name: "job", token: 5)
    return [
      WriteEnvelope(origin: 1, serial: 2), WriteEnvelope(.command(key: key)),
      WriteEnvelope(.command(fence: fence)),
      WriteEnvelope(.command(key: key, fence: fence)),
      WriteEnvelope(.command(key: .init(text: "order-2", fingerprint: 3, lifetime: 4, keysMax: 5))),
      WriteEnvelope(.coordination(.release(name: "job", claim: 6))),
      WriteEnvelope(.timer(Stamp(time: .epoch, number: 7))),
      WriteEnvelope(
        .keyEviction(KeyEviction(sparedTime: 5, lastExpiry: Timestamp(nanoseconds: 9)))),
      WriteEnvelope(.application(.pause(queue: "mail"))),
      WriteEnvelope(.application(.resume(queue: nil))),
      WriteEnvelope(.undoNotice), WriteEnvelope(.comparison(.request)),
      WriteEnvelope(
        .comparison(
          .digest(
            LoggedDigest(
              index: 3, value: 4, build: 5,
              coverage: StateCoverage(keys: [6, 7], unorderedArrays: 8))))),
      WriteEnvelope(.report(EffectReport(Stamp(time: .epoch, number: 8), failure: "no"))),
      WriteEnvelope(.application(.part(ConfirmationPart(offset: 2, isLast: true, bytes: [1])))),
      WriteEnvelope(
        .application(
          .failure(Stamp(time: .epoch, number: 8), "no", .init(attempt: 1, pause: 2, givesUp: true))
        )),
      WriteEnvelope(.application(.success(Stamp(time: .epoch, number: 8), [1, 2]))),
      WriteEnvelope(.application(.unattempted(Stamp(time: .epoch, number: 8)))),
      WriteEnvelope(.application(.attempt(Stamp(time: .epoch, number: 8)))),
      WriteEnvelope(
        .application(
          .confirmation(
            Confirmation(
              after: 1, through: 3, lastNumber: 4,
              causes: [
                Cause(index: 2, time: .epoch, actions: nil),
                Cause(
                  index: 3, time: .epoch, timer: Stamp(time: .epoch, number: 7),
                  actions: Self.actions
                ),
              ])))),
    ]
  }

  private static var actions: [Action] {
    var kept: EffectOptions = Self.effectOptions
    kept.keepsGivenUp = true
    return [
      .completing(effectOf: .epoch), .cancelKeepingCompletion(name: "e"), .request([6], kept),
      .schedule([1], at: .epoch, id: "a"), .schedule([], at: .epoch, id: nil), .cancel(id: "b"),
      .publish([2]), .perform([3]), .cancelEffect(name: "c"), .request([4], Self.effectOptions),
      .recur([5], first: .epoch, interval: 1 << 30, inPhase: true, id: "d"),
    ]
  }

  private static var effectOptions: EffectOptions {
    var options = EffectOptions()
    (options.name, options.queue, options.completion) = ("a", "b", [1])
    return options
  }

  private static func applicationState(version: UInt8) -> [UInt8] {
    var (state, isConfirming) = (PayloadWriter(), version >= 5)
    state.write(PayloadReader.envelopeMark)
    state.write([version] + [UInt8](repeating: 0, count: 28))
    state.write(Self.serviceState(keysMax: nil).dropFirst(9))
    if version >= 7 { state.write(UInt8(6)) }
    let (number, bytes): ([UInt8], [UInt8]) = ([1, 0, 0, 0, 0, 0, 0, 0], [1, 0, 0, 0, 65])
    let stamp = number + number
    state.write(number + stamp)
    let timer = [stamp, [1], bytes, bytes] + (isConfirming ? [number] : [])
    let effect =
      [stamp, bytes, [2, 0, 0, 0], bytes, number] + (isConfirming ? [number, [3]] : [])
    for (index, parts) in [timer, effect, [bytes, number], [stamp, [1], stamp, number]].enumerated()
    where index < 3 || isConfirming {
      if index == 3 { state.write(number) }
      state.write(UInt32(parts.joined().count))
      state.write(parts.joined())
      state.write(UInt32(0))
    }
    if version >= 6 { state.write(bytes) }
    let options = Array([Action.request([], Self.effectOptions)].bytes.dropFirst(5))
    var lists: [[[UInt8]]] = [
      [stamp, [1], stamp, [2, 0, 0, 0, 1], bytes], [stamp, [2, 1], options],
    ]
    if version >= 8 { lists += [[stamp, [1, 1, 1], bytes], [stamp, [1, 2, 0, 0, 0]]] }
    for parts in lists where version >= 7 {
      state.write(UInt32(parts.joined().count))
      state.write(parts.joined())
      state.write(UInt32(0))
    }
    return state.bytes
  }

  private static var changeEntries: [ChangeEntry?] {
    var entry = ChangeEntry(number: 9, previous: 7)
    (entry.part, entry.responses) = ([1, 2], [3, 4, 5])
    entry.writes = Self.envelopes.map {
      $0.isForLibrary ? .init($0, .coordination) : .init($0, .ran, responseLength: 1)
    }
    entry.writes[0].actionsLength = 2
    return [nil, ChangeEntry(number: 1, previous: 0), entry]
  }

  static func bytes(of envelope: WriteEnvelope) -> [UInt8] {
    var writer = PayloadWriter()
    envelope.write(to: &writer)
    return writer.bytes
  }

  private static var batches: [ForwardedBatch] {
    [0, 1, 5].map { count in
      ForwardedBatch(
        leadership: Self.serviceLeader, origin: 1, number: 3, oldest: 2,
        envelopes: EncodedEntries(Self.envelopes.prefix(count).map(Self.bytes(of:))),
        timeLimit: count == 1 ? .init(sentAt: Timestamp(nanoseconds: 7), nanoseconds: 9) : nil)
    }
  }

  private typealias Responses = [Result<Int, ClusterError>?]

  private static var responses: [Responses] {
    [[], [nil, .success(1), .failure(ClusterError(.invalid, "no"))]]
  }

  private static func bytes(of responses: Responses) -> [UInt8] {
    var writer = PayloadWriter()
    _ = ResponseCoder<Responses>.make().encode(responses, &writer)
    return writer.bytes
  }

  private static func responses(in bytes: [UInt8]) throws -> Responses {
    var reader = PayloadReader(bytes)
    guard let responses = try ResponseCoder<Responses>.make().decode(&reader) else {
      throw Rejected()
    }
    return responses
  }

  private static func serviceState(keysMax: UInt32?) -> [UInt8] {
    var (locks, keys, state) = (PayloadWriter(), PayloadWriter(), PayloadWriter())
    locks.encode(Coordination())
    for (key, response) in [("a", [UInt8]()), ("b", [UInt8](repeating: 1, count: 200))] {
      keys.write(key)
      for number: UInt64 in [7, UInt64(response.count), 9] { keys.write(number) }
      keys.write(UInt32(response.count))
      keys.write(response)
    }
    state.write(PayloadReader.envelopeMark)
    state.write(UInt8(keysMax == nil ? 1 : 2))
    if let keysMax { state.write(keysMax) }
    for piece in [locks.bytes, keys.bytes, []] {
      state.write(UInt32(piece.count))
      state.write(piece)
    }
    return state.bytes
  }

  private static func checked(serviceState bytes: [UInt8]) throws -> [UInt8] {
    let isRead = Monitor<Bool?>(nil)
    Task {
      let state = try? await ServiceState.read(from: Self.serviceMeta, PieceReader(bytes)).state
      isRead.withLock { $0 = state != nil }
      isRead.wake()
    }
    guard isRead.wait(for: { $0 }) == true else { throw Rejected() }
    return bytes
  }

  private static let problems = ProblemRecord(
    incarnation: Incarnation(4), cluster: nil,
    problems: [
      .init(.diverged, "differs", evidence: .differs(after: 7)),
      .init(
        .rivalCluster, "rival",
        evidence: .rival(cluster: .init(high: 5, low: 6), addresses: ["a:1"])),
      .init(.rolledBack, "old", evidence: .lost(through: LogID(leader: serviceLeader, index: 9))),
    ])

  // MARK: Calls

  private static var serviceCalls: [Decoder] {
    func body<Value: Codable & Equatable>(_ values: [Value]) -> Decoder {
      Decoder("\(Value.self)", values, write: { [UInt8](encoding: $0) }, read: { try $0.decoded() })
    }
    let (member, error) = (Self.serviceMember, ClusterError(.unavailable, "no leader"))
    var metrics = Metrics(unstarted: 2)
    metrics.effectiveMembership = Self.serviceMeta.membership
    return [
      body([
        DiscoveryMessage(member: member, peers: []),
        DiscoveryMessage(
          member: member, peers: ["a:1"], cluster: ClusterID(high: 5, low: 6), backup: 7,
          leader: member, lostMajority: [1, 3], name: "a", addresses: ["a:1"], recipient: member),
      ]),
      body([member]), body([ReachQuery(cluster: nil, receiver: 1, target: member)]),
      body([HostHeartbeats.Heartbeat(cluster: nil, isWorking: true, takesLeaders: true)]),
      body([Administration<GroupRegistry>.Request.remove(1), .transfer(to: 2, from: nil)]),
      Decoder(
        "name", [GroupCall(group: 7, sender: 2, name: "admin/status")],
        write: { Array($0.text.utf8) },
        read: { bytes in
          guard let call = GroupCall(String(decoding: bytes, as: UTF8.self)) else {
            throw Rejected()
          }
          return call
        }, isSame: { $0.text == $1.text }),
      body([Self.problems]),
      body([Self.listing]),
      Decoder(
        "problems", [Self.problems], write: { $0.bytes }, read: { try ProblemRecord($0) }),
      body([Survey(cluster: nil, receiver: 2, groups: [0, 7], available: [1, 3])]),
      body([Survey.Response(isReady: true, present: [1], led: [7], applied: [9], atRisk: [7])]),
      body([OperatorCall.Outcome.checked(ProbeResult(failure: "no majority"))]),
      body([
        ReplicaReport.Request(registry: ClusterID(high: 5, low: 6), incarnation: Incarnation(7))
      ]),
      body([ReplicaReport(), ReplicaReport(members: [member], configurations: [[1, 2]])]),
      body([GroupRecovery.Request(group: "a", lost: [2])]),
      body([GroupRecovery.Response.failed(error)]),
      body([Backup.Request.begin(isLocal: true), .read(transfer: 1, offset: 2), .end(transfer: 1)]),
      body([Backup.Response.begun(transfer: 1), .pending, .piece([1], total: 9), .failed(error)]),
      body([
        HostBackupCall.list, .locate("a", isReserving: true),
        .relay(.upload([1], offset: 2, checksum: 3), group: 4, to: 5),
      ]),
      body([
        HostBackupCall.Response.listed(Self.hostBackup, names: ["a"]), .downloaded([1]), .filled,
        .located(.init(number: 1, servers: [1, 2], restorer: 1, hasLostMajority: false)),
      ]),
      body([
        GroupReplacement.Call.stage("a", own: 1, byteCount: 9), .swap("a", number: 2),
        .discard("a", number: 2),
      ]),
      body([
        GroupReplacement.Response.done, .discarded, .failed(error),
        .staged(.init(number: 1, servers: [1, 2], restorer: 1, hasLostMajority: false)),
      ]),
      body([MemberBackupCall(cluster: nil, receiver: 1, request: .step(.probe, group: 2))]),
      body([BackupScheduler.Report(newest: 7, isBusy: true)]),
      body([OperatorCall.Change(node: 1, milliseconds: 2), .init(node: nil, milliseconds: 0)]),
      body([OperatorCall.Outcome.transferred(to: 1), .removed, .notMember, .failed(error)]),
      body([ApplicationCall(group: "a", text: "SELECT 1", count: 2, isLocal: true)]),
      body([GivenUpPass.Slice(rest: GivenUpPass(.retry, queue: "a", name: nil))]),
      body([Fitness(cluster: ClusterID(high: 5, low: 6), problem: "the disk is full")]),
      body([ServerStatus(metrics, at: "a:1", readiness: ProbeResult(failure: nil))]),
    ]
  }
}
