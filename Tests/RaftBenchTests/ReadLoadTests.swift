import RaftCommandLine
import RaftConcurrency
import Testing

@testable import raft_bench

@Suite("The benchmark of reads")
struct ReadLoadTests {
  private static func arguments(_ line: String) throws -> Arguments {
    let words: [String] = line.split(separator: " ").map(String.init)
    let arguments: Arguments? = try Arguments(words, for: "embedded", .embedded)
    return try #require(arguments)
  }

  private static func load(_ row: EmbeddedBench.Call, keys: Int = 20) throws -> ReadLoad {
    ReadLoad(row, try ClusterOptions(Self.arguments("--keys \(keys) --value-bytes 3")))
  }

  /// The keys that the first 200 calls of a row read and write.
  private static func keys(of row: EmbeddedBench.Call) async throws -> (
    read: [String], written: [String]
  ) {
    let load: ReadLoad = try Self.load(row)
    var read: [String] = []
    var written: [String] = []
    for number in 0..<200 {
      try await load.call(number) { key in
        read.append(key)
        return "xxx"
      } write: { key in
        written.append(key)
      }
    }
    return (read, written)
  }

  @Test(
    "A mix has nine reads to one write, and both reach all keys",
    arguments: [EmbeddedBench.Call.mix, .etcdMix])
  func mix(_ row: EmbeddedBench.Call) async throws {
    let keys = try await Self.keys(of: row)
    #expect(keys.read == (0..<180).map { "k\($0 % 20)" })
    #expect(keys.written == (0..<20).map { "k\($0)" })
  }

  @Test("The other rows only read", arguments: [EmbeddedBench.Call.query, .etcdRange])
  func reads(_ row: EmbeddedBench.Call) async throws {
    let keys = try await Self.keys(of: row)
    #expect(keys.read == (0..<200).map { "k\($0 % 20)" })
    #expect(keys.written.isEmpty)
  }

  @Test("Each key is written once beforehand, up to 10,000", arguments: [1, 300, 20_000])
  func fill(_ keyCount: Int) async throws {
    let written = Guarded<[String]>([])
    try await Self.load(.query, keys: keyCount).fill { key in written.withLock { $0.append(key) } }
    let expected: [String] = (0..<min(keyCount, 10_000)).map { "k\($0)" }
    #expect(written.withLock { $0.sorted() } == expected.sorted())
  }

  @Test(
    "A miss or a wrong value ends the run", arguments: [nil, "", "xxy"] as [String?],
    [EmbeddedBench.Call.query, .mix])
  func wrongValues(_ value: String?, _ row: EmbeddedBench.Call) async throws {
    let load: ReadLoad = try Self.load(row)
    await #expect(throws: BenchFailure.self) {
      try await load.call(0, read: { _ in value }, write: { _ in })
    }
  }

  #if SQLite
  @Test("Only the rows that were asked for pass, all of them and in order")
  func wrongRows() async throws {
    func passes(_ row: EmbeddedBench.Call, _ ids: [Int], value: String = "xxx") async throws -> Bool
    {
      let rows: [Table.Row] = ids.map { Table.Row(id: $0, key: "k\($0)", value: value) }
      let load: ReadLoad = try Self.load(row)
      return (try? await load.query(27, row: { _ in rows.first }, list: { _ in rows })) != nil
    }
    for row in [EmbeddedBench.Call.sqlRow, .sqlRowClient] {
      #expect(try await passes(row, [7]))
      #expect(try await !passes(row, []))
      #expect(try await !passes(row, [8]))
      #expect(try await !passes(row, [7], value: "xx"))
    }
    for row in [EmbeddedBench.Call.sqlList, .sqlListClient] {
      #expect(try await passes(row, Array(7..<107)))
      #expect(try await !passes(row, Array(7..<106)))
      #expect(try await !passes(row, (7..<107).reversed()))
      #expect(try await !passes(row, Array(7..<107), value: "xx"))
    }
  }
  #endif

  @Test(
    "The default rows include those of etcd only where it is installed", arguments: [true, false])
  func defaultRows(_ hasEtcd: Bool) throws {
    let calls = try EmbeddedBench.calls(in: Self.arguments(""), hasEtcd: hasEtcd)
    #expect(calls.filter(\.isOfEtcd) == (hasEtcd ? [.etcdRange, .etcdMix] : []))
    #expect(calls.contains(.mix) && !calls.contains(.libraft))
    #expect(
      try EmbeddedBench.calls(in: Self.arguments("--operations 5"), hasEtcd: hasEtcd) == [.write])
  }

  @Test("A row of etcd is rejected where that is not installed")
  func missingEtcd() throws {
    let arguments: Arguments = try Self.arguments("--calls query,etcd-mix")
    #expect(try EmbeddedBench.calls(in: arguments, hasEtcd: true) == [.query, .etcdMix])
    #expect(throws: UsageError.self) { try EmbeddedBench.calls(in: arguments, hasEtcd: false) }
  }

  @Test(
    "Options that cannot be measured are rejected",
    arguments: ["--via learner", "--calls query,", "--calls libraft", "--first-port 65531"])
  func rejections(_ line: String) {
    #expect(throws: UsageError.self) { try EmbeddedBench(Self.arguments(line)) }
  }
}
