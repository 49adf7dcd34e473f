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

  private static let goldenManifest = [UInt8](
    hex: """
      f548424b0101bf67636c757374657278203030303030303030303030303030303130303030303030
      303030303030303032646e6f64650369637265617465644174046e6d616368696e6556657273696f
      6e056667726f7570739fbf646e616d65652e2e2fc3a4666261636b7570bf67636c75737465727820
      3030303030303030303030303030303530303030303030303030303030303036646e6f6465026963
      726561746564417408696c6173744c6f674944bf666c6561646572bf647465726d03646e6f646502
      ff65696e64657809ff6769734c6f63616cf5676d616368696e6564546170656e6d616368696e6556
      657273696f6e026962797465436f756e7419017c68636865636b73756d1b44bc2cf5ad770999ff66
      6e756d62657206ffffffb0853a57
      """)

  private static func manifest(of names: [String]) throws -> HostBackupInfo {
    let backup = try #require(Self.decode(Self.golden).info)
    return HostBackupInfo(
      cluster: ClusterID(high: 1, low: 2), node: 3, createdAt: Timestamp(nanoseconds: 4),
      machineVersion: 5, groups: names.map { .init(name: $0, backup: backup, number: 6) })
  }

  @Test("The manifest of version 1 is written and read")
  func manifestFixture() throws {
    let info = try Self.manifest(of: ["../ä"])
    #expect(info.manifest == Self.goldenManifest)
    #expect(try HostBackupInfo(manifest: Self.goldenManifest, at: "m") == info)
  }

  @Test("Only the manifest of an incomplete backup has version 2, which release 0.4.0 rejects")
  func incompleteFixture() throws {
    var info = try Self.manifest(of: [])
    info.missing = ["a"]
    let golden = [UInt8](
      hex: """
        f548424b0201bf67636c757374657278203030303030303030303030303030303130303030303030
        303030303030303032646e6f64650369637265617465644174046e6d616368696e6556657273696f
        6e056667726f7570739fff676d697373696e679f6161ffffc82bfcec
        """)
    #expect(info.manifest == golden && golden[4] == 2)
    #expect(try HostBackupInfo(manifest: golden, at: "m") == info)
    var relabeled = ByteWriter()
    relabeled.write(bytes: golden.prefix(4) + [1] + golden[5..<golden.count - 4])
    relabeled.write(CRC32C.checksum(of: relabeled.bytes))
    #expect(throws: StorageError.self) { try HostBackupInfo(manifest: relabeled.bytes, at: "m") }
  }

  @Test("A manifest that is cut, changed, newer or has bad names is rejected")
  func badManifests() throws {
    func kind(_ bytes: [UInt8]) -> StorageError.Kind? {
      #expect(throws: StorageError.self) { try HostBackupInfo(manifest: bytes, at: "m") }?.kind
    }
    for index in Self.goldenManifest.indices {
      var bytes = Self.goldenManifest
      #expect(kind(Array(bytes[..<index])) == .corrupted)
      bytes[index] ^= 1
      #expect(kind(bytes) == (index < 4 ? .foreign : .corrupted))
    }
    for names in [[""], ["a\n"], ["\u{e4}", "a\u{308}"]] {
      #expect(try kind(Self.manifest(of: names).manifest) == .corrupted)
    }
    var newer = ByteWriter()
    newer.write(bytes: Self.goldenManifest.prefix(4) + [3])
    newer.write(CRC32C.checksum(of: newer.bytes))
    #expect(kind(newer.bytes) == .foreign)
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

  @Test("A transfer repeats its last piece, skips none, and expires", .timeLimit(.minutes(30)))
  func transfers() async throws {
    let source = try await Self.source([1, 2, 3])
    let transfers = BackupTransfers(idleTimeout: .seconds(3600))
    let id = try transfers.begin(until: .init()) { source }
    try await LoopbackSite.until { try await transfers.read(id, at: 0) != .pending }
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
    try await LoopbackSite.until { brief.count == 0 }
  }
}
