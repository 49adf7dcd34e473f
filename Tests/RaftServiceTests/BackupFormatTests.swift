import RaftCodec
import RaftConcurrency
import TestServers
import Testing

@testable import RaftService

@Suite("The format of backups")
struct BackupFormatTests {
  private struct Stored: StoredSnapshot {
    let meta: SnapshotMeta
    let content: [UInt8]

    func read() -> any SnapshotReader { PieceReader(self.content, size: 100_003) }
  }

  private static let golden = [UInt8](
    hex: """
      f542414b010100007c01000000000000020000000000000008000000000000005461706500000000
      00000000000000000000000000000000000000000000000000000000000000000000000000000000
      0000000000000000000000000000000042de8d34f5534e500100000001000000ad00000000000000
      00000000d8f71c9edefcea8000000000000000000300000000000000020000000000000009000000
      00000000010300000000000000020000000000000004000000000000004e00000001000000010500
      00000000000006000000000000000000000000000303010000010000000100000002000000000000
      0001000000020000000000000003000000613a310000000000000000000000070000000000000000
      00000000000000000000000000000000000000000000000000020000000300000001000000defcea
      80b73f4b36b6f126c4616263030000001800000002000000defcea80cefac543a3c786ae03000000
      00000000990977adf52cbc440100000000000000
      """)

  private static func source(_ content: [UInt8]) async throws -> BackupSource {
    let membership = try Membership(
      voters: [Member(id: 2, address: "a:1")],
      terms: .init(cluster: ClusterID(high: 5, low: 6), featureLevel: 0x1_0303))
    let leader = LeaderID(term: 3, node: 2)
    let meta = SnapshotMeta(
      lastLogID: LogID(leader: leader, index: 9),
      membership: LoggedMembership(logID: LogID(leader: leader, index: 4), membership: membership),
      timestamp: Timestamp(nanoseconds: 7), byteCount: UInt64(content.count))
    return try await BackupSource(
      Stored(meta: meta, content: content),
      BackupHeader(isLocal: true, node: 2, createdAt: Timestamp(nanoseconds: 8), machine: "Tape"))
  }

  private static func encode(_ content: [UInt8]) async throws -> [UInt8] {
    var (source, file) = (try await self.source(content), [UInt8]())
    while case let piece = try await source.next(), !piece.isEmpty {
      #expect(piece.count <= BackupSource.pieceBytes + 24)
      file += piece
    }
    return file
  }

  private static func decode(_ file: [UInt8]) throws -> (info: BackupInfo?, content: [UInt8]) {
    var scan = try BackupScan("b", size: file.count) { Array(file[$1..<$1 + $0]) }
    var content: [UInt8] = []
    while let piece = try scan.next() { content += piece }
    return (scan.result?.info, content)
  }

  @Test("The bytes of version 1 are written and read")
  func fixture() async throws {
    let file = try await Self.encode(Array("abc".utf8))
    #expect(file == Self.golden)
    let (info, content) = try Self.decode(Self.golden)
    #expect(content == Array("abc".utf8))
    #expect(
      info
        == BackupInfo(
          cluster: ClusterID(high: 5, low: 6), node: 2, createdAt: Timestamp(nanoseconds: 8),
          lastLogID: LogID(leader: LeaderID(term: 3, node: 2), index: 9), isLocal: true,
          machine: "Tape", machineVersion: 2, byteCount: UInt64(Self.golden.count),
          checksum: 0x44BC_2CF5_AD77_0999))
  }

  @Test("States of any length come back", arguments: [0, 1, 262_143, 262_144, 262_145, 524_288])
  func lengths(count: Int) async throws {
    let content = (0..<count).map { UInt8($0 % 251) }
    #expect(try await Self.decode(Self.encode(content)).content == content)
  }

  @Test("Every truncation, and an extension, is rejected")
  func truncation() {
    for count in Self.golden.indices {
      let error = #expect(throws: StorageError.self) {
        try Self.decode(Array(Self.golden[..<count]))
      }
      #expect(error?.kind == .corrupted && error?.message.contains("truncated") == true)
    }
    #expect(throws: StorageError.self) { try Self.decode(Self.golden + [0]) }
  }

  @Test("Every flipped bit is found")
  func flips() {
    for bit in 0..<Self.golden.count * 8 {
      var file = Self.golden
      file[bit / 8] ^= 1 << (bit % 8)
      let error = #expect(throws: StorageError.self, "bit \(bit)") { try Self.decode(file) }
      // The magics, and the version and reserved bytes of the snapshot, come before any checksum.
      if !(0..<4).contains(bit / 8), !(104..<108).contains(bit / 8) {
        #expect(error?.kind == .corrupted, "bit \(bit)")
      }
    }
  }

  @Test("A newer version or flag is not taken for corruption", arguments: [4, 5])
  func newer(index: Int) {
    var writer = ByteWriter()
    writer.write(bytes: Self.golden[..<index] + [2] + Self.golden[index + 1..<96])
    writer.write(CRC32C.checksum(of: writer.bytes))
    let error = #expect(throws: StorageError.self) {
      try Self.decode(writer.bytes + Self.golden[100...])
    }
    #expect(error?.kind == .foreign && error?.message.contains("newer format") == true)
  }

  @Test("A transfer repeats its last piece, skips none, and expires", .timeLimit(.minutes(5)))
  func transfers() async throws {
    let source = try await Self.source([1, 2, 3])
    let transfers = BackupTransfers()
    let id = try transfers.begin(until: .init()) { source }
    try await BackupSite.until { try await transfers.read(id, at: 0) != .pending }
    guard case .piece(let head, _) = try await transfers.read(id, at: 0) else {
      throw CancellationError()
    }
    #expect(head.starts(with: BackupHeader.magic))
    await #expect(throws: ClusterError.self) { try await transfers.read(id, at: 1) }
    #expect(try await transfers.read(id, at: UInt64(head.count)) != .pending)
    transfers.end(id)
    await #expect(throws: ClusterError.self) { try await transfers.read(id, at: 0) }

    let brief = BackupTransfers(idleTimeout: .milliseconds(20))
    _ = try brief.begin(until: .init()) { source }
    try await BackupSite.until { brief.count == 0 }
  }
}
