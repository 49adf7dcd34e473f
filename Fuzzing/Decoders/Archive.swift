@testable import Raft
@testable import RaftCluster
@testable import RaftCodec
@testable import RaftService

extension Decoder {
  /// A file with at most one chunk, which is at its beginning.
  struct ArchiveFile: Equatable {
    var table: ArchiveTable
    var blocks: [EntryBlock]
  }

  static var archiveFile: ArchiveFile {
    let (leader, time) = (LeaderID(term: 3, node: 2), Timestamp(nanoseconds: 9))
    let run = EntryRun(
      leader: leader, first: 5, count: 2, byteCount: 3, kind: .command, timestamp: time)
    let marks = [4, 6].map { ArchiveMark(logID: LogID(leader: leader, index: $0), time: time) }
    let cluster = ClusterID(high: 5, low: 6)
    let section = ArchiveSection(
      number: 1, name: "a", cluster: cluster, previous: marks[0], last: marks[1], missingBase: 4,
      skipped: [5],
      bytes: 4..<71)
    return ArchiveFile(
      table: ArchiveTable(
        cluster: cluster, isOfHost: true, machine: "Tape",
        sections: [section, section.withoutEntries]),
      blocks: [EntryBlock(run: run, bytes: [1, 2, 3], ends: [1, 3])])
  }

  /// A file of ends with a baseline.
  static var shortEnds: ArchiveFile {
    var file: ArchiveFile = Self.archiveFile
    file.table.baseline = .init(name: Self.endName, count: 3, completeThrough: .epoch + .seconds(1))
    return file
  }

  private static var endName: ArchiveName {
    ArchiveName(number: 7, time: 1_800_000_000, node: 2, tag: 5, kind: .end)
  }

  static var archiveCalls: [ArchiveCall] {
    let cluster = ClusterID(high: 5, low: 6)
    let entries = ArchiveCall.Entries(
      group: 1, log: cluster, first: 5, last: 6,
      previous: LogID(leader: LeaderID(term: 3, node: 2), index: 4), previousTime: .epoch)
    let requests: [ArchiveCall.Request] = [
      .ends(known: [Self.endName.text]), .uploaded(by: 2), .entries(entries),
    ]
    return requests.map { ArchiveCall(cluster: cluster, receiver: 1, request: $0) }
  }

  static var archiveResponses: [ArchiveCall.Response] {
    var chunk = ByteWriter()
    for block in Self.archiveFile.blocks { chunk.write(block) }
    return [
      .nothing, .entries(chunk.bytes), .ends([Self.endName.text: Self.bytes(of: Self.shortEnds)]),
    ]
  }

  /// Commands of a registry, an operation with a name, and a command of a session.
  static var archivedPayloads: [[UInt8]] {
    let commands: [GroupRegistry.Command] = [
      .create("a", on: [1], count: 3, avoiding: [], isRestored: false), .swap("a", number: 2),
      .remove("a", number: nil),
    ]
    let named: [String: [String: Int]] = ["order": ["size": 1]]
    let operation: [UInt8] = [UInt8](encoding: named)
    let mark: [UInt8] = [0xF5] + Array("SESSION".utf8) + [2]
    let session: [UInt8] = mark + [UInt8](repeating: 1, count: 24) + operation
    // Some envelopes hold no write of the application.
    let enveloped: [[UInt8]] = Self.envelopes.map { Self.bytes(of: $0) + operation }
      .filter(Self.isArchivedWrite)
    return commands.map { [UInt8](encoding: $0) } + [operation, session] + enveloped
  }

  /// Describes a payload both as a group's and as a registry's; there is no encoder for the result.
  static func isArchivedWrite(_ bytes: [UInt8]) -> Bool {
    let payloads: [ArchivedPayload] = [false, true].map {
      ArchivedPayload(bytes[...], isOfRegistry: $0)
    }
    return payloads.contains { $0 != .other }
  }

  /// Also decodes the files or the entries that the response holds.
  static func archiveResponse(_ bytes: [UInt8]) throws -> ArchiveCall.Response {
    let response: ArchiveCall.Response = try bytes.decoded()
    switch response {
    case .ends(let contents):
      _ = UploadedEnds.decode(contents, known: [:])?
        .ends(of: ClusterID(high: 5, low: 6), notAfter: .epoch)
    case .entries(let chunk): _ = [EntrySlice](chunk: chunk, within: 5..<7)
    case .nothing: break
    }
    return response
  }

  static func bytes(of file: ArchiveFile) -> [UInt8] {
    var chunk = ByteWriter()
    for block in file.blocks { chunk.write(block) }
    return ArchiveTable.magic + ArchiveTable.seal(of: chunk.bytes) + chunk.bytes
      + file.table.encoded
  }

  /// Corrects the checksums of the first chunk and of the table, so that their content is reached.
  static func archiveFile(_ input: [UInt8]) throws -> ArchiveFile {
    var bytes = input
    guard bytes.count >= 20 else { throw Rejected() }
    var head = ByteReader(bytes, in: 4..<8)
    let (start, end) = (12 + Int(try head.readUInt32("a length")), bytes.count - 8)
    if start <= end {
      bytes.replaceSubrange(4..<12, with: ArchiveTable.seal(of: Array(bytes[12..<start])))
      bytes.replaceSubrange(end..., with: ArchiveTable.seal(of: Array(bytes[start..<end])))
    }
    let read: ArchiveTable.Read = { [bytes] in Array(bytes[$1..<$1 + $0]) }
    let table = try ArchiveTable(of: "it", size: bytes.count, read: read)
    var blocks: [EntryBlock] = []
    for var section in table.sections {
      while !section.bytes.isEmpty {
        guard section.bytes.lowerBound == 4, blocks.isEmpty else { throw Rejected() }
        blocks = try section.takeChunk(of: "it", read: read).map {
          EntryBlock(run: $0.run, bytes: $0.chunk.bytes, ends: $0.chunk.ends)
        }
      }
    }
    return ArchiveFile(table: table, blocks: blocks)
  }

  /// Its text has only milliseconds.
  static func point(_ bytes: [UInt8]) throws -> RestorePoint {
    let point = try RestorePoint(
      String(decoding: bytes, as: UTF8.self), now: Timestamp(nanoseconds: 1 << 60))
    guard case .time(let time) = point else { return point }
    return .time(time - .nanoseconds(time.nanoseconds % 1_000_000))
  }
}
