import Foundation
import Raft
import RaftConcurrency
import RaftSessions
import RaftStoreTesting
import TestPace
import Testing

@Suite("Retries get true results in time", .realTime, .timeLimit(.minutes(5)))
struct RetryTests {
  private struct Tally<Command: Codable & Sendable>: SynchronousStateMachine, Codable {
    var count = 0

    mutating func apply(_ command: Command, in context: ApplyContext) -> Int {
      self.count += 1
      return self.count
    }
  }

  @Test("Equal sets and dictionaries are the same command, whatever their order")
  func unordered() throws {
    var replica = try Replica(Tally<[String: Set<Int>]>())
    for capacity in 1...10 {
      var command = [String: Set<Int>](minimumCapacity: capacity * 20)
      for key in 0..<8 { command["\(key)"] = Set(minimumCapacity: capacity * 20).union(0..<8) }
      #expect(try replica.once(command, 0) == nil)
    }
    #expect(try replica.once(["0": []], 0) == .serialReused)
    #expect(replica.machine.machine.count == 1)
  }

  @Test("The retry of a command that 0.2.0 encoded is recognized")
  func releasedFingerprint() throws {
    struct Command: Codable {
      var z = Data([1, 2])
      var a = 3
    }
    var replica = try Replica(Tally<Command>())
    _ = try replica.apply(
      bytes: .init(
        hex: """
          f553455353494f4e 02 0100000000000000 0000000000000000 0000000000000000
          01 bf 617a 9f0102ff 6161 03 ff
          """))
    #expect(try replica.once(Command(), 0) == nil)
    #expect(try replica.once(Command(a: 4), 0) == .serialReused)
    #expect(replica.machine.machine.count == 1)
  }

  @Test("A command whose bytes differ at each attempt gets its first response")
  func unstableEncoding() async throws {
    struct Unstable: Codable {
      func encode(to encoder: any Encoder) throws {
        try ["noise": UInt64.random(in: 0 ... .max)].encode(to: encoder)
      }
      init() {}
      init(from decoder: any Decoder) throws { _ = try [String: UInt64](from: decoder) }
    }
    let server = Guarded((replica: try Replica(Tally<Unstable>()), requests: 0))
    let session = ClientSession<Tally<Unstable>> { _, command throws(WriteError) in
      let response = try? server.withLock { server -> SessionResponse<Int>? in
        server.requests += 1
        let arrived = try JSONDecoder().decode(
          type(of: command), from: JSONEncoder().encode(command))
        let response = try server.replica.apply(arrived)
        return server.requests == 2 ? nil : response
      }
      guard let response else { throw .outcomeUnknown }
      return response
    }
    #expect(try await session.write(Unstable(), within: .generous) == 1)
    #expect(try await session.write(Unstable(), within: .generous) == 2)
  }

  @Test("A lookup applies nothing, and begins like the end of an impossible session")
  func lookup() throws {
    var location = SessionCommand<Int>.Place(SessionID(1), serial: 3, settled: 2)
    location.isLookup = true
    var writer = PayloadWriter()
    SessionMachine<Sum>.encode(.once(7, location), into: &writer)
    let hex = """
      f553455353494f4e 03 ffffffffffffffff 0100000000000000 0300000000000000 0200000000000000 0107
      """
    #expect(writer.bytes == .init(hex: hex))
    var replica = try Replica(Sum())
    #expect("\(try replica.apply(bytes: writer.bytes))".contains("unknownSerial"))
    #expect(try replica.once(1, 0) == nil)
    #expect(replica.machine.machine.value == 1)
  }

  @Test("Writes beyond the window wait, or say that they were not sent")
  func window() async throws {
    let replica = Guarded(try Replica(Sum()))
    let (gate, opening) = AsyncStream.makeStream(of: Never.self)
    let (serials, sent) = AsyncStream.makeStream(of: UInt64.self)
    let session = ClientSession<Sum> { _, command throws(WriteError) in
      if case .once(_, let location) = command {
        #expect(location.serial < location.settled + 64)
        sent.yield(location.serial)
        if location.serial == 0 { for await _ in gate {} }
      }
      return (try? replica.withLock { try $0.apply(command) }) ?? .closed
    }
    let sums = try await withThrowingTaskGroup(of: Int.self) { group in
      for _ in 0..<300 { group.addTask { try await session.write(1, within: .seconds(200)) } }
      _ = await serials.contains(63)
      await #expect(
        throws: SessionError.notWritten("it was waiting for earlier writes of the session")
      ) { try await session.write(1000, within: .milliseconds(10)) }
      opening.finish()
      return try await group.reduce(into: []) { $0.append($1) }
    }
    #expect(sums.sorted() == Array(1...300))
  }

  @Test("The time limit ends a write whose send ignores cancellation")
  func slowSend() async throws {
    let (gate, opening) = AsyncStream.makeStream(of: Never.self)
    defer { opening.finish() }
    let session = ClientSession<Sum> { _, command throws(WriteError) in
      guard case .once(let step, _) = command else { return .opened(SessionID(1)) }
      if step > 0 { await Task { for await _ in gate {} }.value }
      return .done(step)
    }
    _ = try await session.write(0, within: .generous)
    await #expect(throws: SessionError.outcomeUnknown("\(WriteError.outcomeUnknown)")) {
      try await session.write(1, within: .milliseconds(10))
    }
  }

  @Test("A rejection is final, and means no effect unless an attempt was lost", arguments: [0, 1])
  func rejected(lost: Int) async throws {
    let attempts = Guarded(0)
    let rejection = WriteError.invalid("no")
    let session = ClientSession<Sum> { _, command throws(WriteError) in
      guard case .once = command else { return .opened(SessionID(1)) }
      attempts.withLock { $0 += 1 }
      throw attempts.withLock { $0 } <= lost ? .outcomeUnknown : rejection
    }
    await #expect(
      throws: lost == 0 ? SessionError.notWritten("\(rejection)") : .outcomeUnknown("\(rejection)")
    ) { try await session.write(1, within: .generous) }
    #expect(attempts.withLock { $0 } == lost + 1)
  }
}
