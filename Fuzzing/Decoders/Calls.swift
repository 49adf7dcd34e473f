import RaftConcurrency
import RaftServing

@testable import Raft
@testable import RaftCluster
@testable import RaftService

#if SQLite
@testable import RaftSQLite
#endif

private struct Forest: ReplicatedState {
  typealias Event = String

  struct Plant: ReplicatedOperation {
    var name = "oak"
    var others: [String: [Plant]] = [:]

    func apply(to state: inout Forest, in step: Step<Forest>) {
      state.last = self.name
      step.publish(self.name)
    }
  }

  struct Last: ReplicatedQuery {
    var others: [Last] = []

    func run(on state: Forest) -> String { state.last }
  }

  static let operations: Operations<Self> = ["plant": Plant.self, "last": Last.self]

  var last = ""
}

/// A running host with two groups, and a client whose filter confines it to the group `a`.
private struct Tenants<Machine: StateMachine>: Sendable {
  typealias Message = ClientMessage<RaftService.ClientRequest>

  let host: RaftHost<Machine>

  init(_ machine: @escaping @Sendable (HostedReplica) -> Machine) async throws {
    // It stays beside the inputs, since a failure can depend on the earlier calls.
    let directory = "host-\(UInt32.random(in: 0 ... .max))"
    let peers = ["\(try ServerLocation(data: "").raft)"]
    let host = try await RaftHost(at: peers[0], in: directory, peers: peers, machine: machine) {
      ($0.server.allowsClients, $0.server.clientWorkLimit) = (true, 100_000)
      $0.server.clientAccessFilter = { $0.application == $0.group }
    }
    Task { try await host.run() }
    for group in ["a", "b"] {
      _ = try await host.createGroup(group)
      try await host.group(group).read(within: .seconds(60)) { _ in }
    }
    self.host = host
  }

  /// Whether the call succeeds; it must get a reply, reach no other group, and leave its own working.
  func accepts(_ bytes: [UInt8]) async throws -> Bool {
    let replica = try await self.host.group("a")
    var message = try? Message(bytes)
    if var header = message?.header {
      // A fuzzer does not guess the server's time, and must not wait for long.
      var limit = Duration.seconds(2)
      if case .events = header.action { limit = .milliseconds(1) }
      if case .write(let key, 0, let lifetime) = header.action {
        header.action = .write(
          key: key, sentAt: replica.node.clock.now().nanoseconds, keyLifetime: lifetime)
      }
      header.nanoseconds = min(header.nanoseconds, limit.nanoseconds)
      message?.header = header
    }
    let body = try message.flatMap { try $0 == Message(bytes) ? nil : $0.bytes } ?? bytes
    let reply = try await self.host.registry.calls.respond(
      to: ServiceRequest(name: ServiceRequest.clientCall, body: body, application: "a"))
    let isAccepted = try ClientMessage<ClientReply>(reply ?? []).header.error == nil
    precondition(!isAccepted || message?.header.target.group == "a", "the filter was passed")
    try await replica.read(within: .seconds(60)) { _ in }
    return isAccepted
  }
}

/// Waits on the fuzzer's thread; an error is a finding.
private func awaited<Value: Sendable>(_ body: @escaping @Sendable () async throws -> Value) -> Value
{
  let result = Monitor<Value?>(nil)
  Task.detached {
    do {
      let value = try await body()
      result.withLock { $0 = value }
      result.wake()
    } catch {
      fatalError("\(error)")
    }
  }
  guard let value = result.wait(for: { $0 }) else { fatalError("the wait has no limit") }
  return value
}

extension Decoder {
  /// The whole path of a client's call: header, filters, decoding, log, machine and reply.
  static var calls: [Decoder] {
    let actions: [RaftService.ClientRequest.Action] = [
      .greet, .eventPosition, .events(after: .start),
    ]
    let plant = AnyOperation<Forest>(Forest.Plant(others: ["a": [Forest.Plant()]]))
    let corpus =
      actions.map { Self.call($0, []) } + [
        Self.write([UInt8](encoding: plant), key: "k"), Self.write([UInt8](encoding: plant)),
        Self.call(
          .query(name: "last", isLocal: false), [UInt8](encoding: Forest.Last(others: [.init()]))),
      ]
    let calls = Decoder("client-calls", corpus: corpus, memoryMax: 32 << 20) { bytes in
      let tenants = Self.forests
      return awaited { try await tenants.accepts(bytes) }
    }
    #if SQLite
    return [calls, Self.sqlCalls]
    #else
    return [calls]
    #endif
  }

  private static let forests = awaited { try await Tenants { _ in Forest() } }

  private static func call(_ action: RaftService.ClientRequest.Action, _ payload: [UInt8])
    -> [UInt8]
  {
    let header = RaftService.ClientRequest(
      target: .init(group: "a"), action: action, nanoseconds: 2_000_000_000)
    return ClientMessage(header: header, payload: payload).bytes
  }

  private static func write(_ payload: [UInt8], key: String? = nil) -> [UInt8] {
    let lifetime = ServerOptions(address: "").keyLifetime.nanoseconds
    return Self.call(.write(key: key, sentAt: 0, keyLifetime: lifetime), payload)
  }

  #if SQLite
  private static let databases = awaited { try await Tenants { SQLMachine(in: $0.directory) } }

  /// An input that is no call is SQL, so that the fuzzer can change its length.
  private static var sqlCalls: Decoder {
    func calls(with sql: SQL) -> [[UInt8]] {
      var writer = PayloadWriter()
      SQLMachine.encode(SQLCommand([sql], workLimit: 100_000), into: &writer)
      let query = [UInt8](encoding: StatementQuery(sql: sql))
      return [Self.write(writer.bytes), Self.call(.query(name: "sql", isLocal: true), query)]
    }
    let texts = [
      "CREATE TABLE t (x UNIQUE, y DEFAULT (printf('%.3c', 1)))", "REPLACE INTO t (x) VALUES (1)",
      "CREATE VIRTUAL TABLE f USING fts5(x)", "SELECT * FROM f('a NOT b'), json_each('[1]')",
      "CREATE TRIGGER g INSERT ON t BEGIN INSERT INTO f VALUES (trim(new.y, 'a')); END",
      "ALTER TABLE t RENAME TO u; DROP TABLE IF EXISTS u; VACUUM", "PRAGMA foreign_keys = 0",
    ]
    let corpus = texts.map { Array($0.utf8) } + calls(with: "SELECT instr(\("a"), \(1.5))")
    return Decoder("client-sql", corpus: corpus, memoryMax: 1 << 30) { bytes in
      let tenants = Self.databases
      let bodies =
        bytes.first == ItemLayout.version
        ? [bytes] : calls(with: SQL(text: String(decoding: bytes, as: UTF8.self)))
      return bodies.allSatisfy { body in awaited { try await tenants.accepts(body) } }
    }
  }
  #endif
}
