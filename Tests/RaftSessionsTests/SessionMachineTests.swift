import Raft
import RaftStoreTesting
import Testing

@testable import RaftSessions

/// Adds numbers, and responds with the sum.
struct Sum: SynchronousStateMachine, Codable {
  var value = 0

  mutating func apply(_ step: Int, in context: ApplyContext) -> Int {
    self.value += step
    return self.value
  }
}

/// A machine that applies commands at chosen times.
private typealias Desk = Replica<Sum>

extension Replica<Sum> {
  fileprivate init() throws {
    try self.init(Sum(), sessions: 0)
    self.now = 1_000_000_000_000
  }

  fileprivate mutating func open(_ lifetime: Duration = .seconds(60)) throws -> SessionID {
    guard case .opened(let session) = try self.apply(.open(lifetime: lifetime)) else {
      throw SessionError.notWritten("not opened")
    }
    return session
  }

  fileprivate mutating func once(
    _ step: Int, _ session: SessionID, _ serial: UInt64, settled: UInt64 = 0,
    after time: Duration = .zero
  ) throws -> String {
    let location = SessionCommand<Int>.Place(session, serial: serial, settled: settled)
    self.now += UInt64(time / .nanoseconds(1))
    switch try self.apply(.once(step, location)) {
    case .done(let sum): return "\(sum)"
    case .refused(let rejection): return rejection.rawValue
    case .opened, .closed: return "?"
    }
  }
}

@Suite("Commands of sessions are applied once")
struct SessionMachineTests {
  @Test("A repeated command gets its first response, and changes nothing")
  func repetition() throws {
    var desk = try Desk()
    let session = try desk.open()
    #expect(try desk.once(5, session, 0) == "5")
    #expect(try desk.once(7, session, 1) == "12")
    #expect(try desk.once(5, session, 0) == "5")
    #expect(try desk.once(7, session, 1, settled: 1) == "12")
    #expect(desk.machine.machine.value == 12)
    _ = try desk.apply(.plain(1))
    #expect(desk.machine.machine.value == 13)
  }

  @Test("A command that cannot get a correct response is rejected, and not applied")
  func rejections() throws {
    var desk = try Desk()
    let session = try desk.open()
    #expect(try desk.once(1, session, 3, settled: 3) == "1")
    #expect(try desk.once(1, session, 2) == "alreadySettled")
    #expect(try desk.once(2, session, 3) == "serialReused")
    #expect(try desk.once(1, session, 67) == "tooFarAhead")
    #expect(try desk.once(1, session, 66) == "2")
    #expect(try desk.once(1, SessionID(99), 0) == "unknownSession")
    _ = try desk.apply(.close(session))
    #expect(try desk.once(1, session, 3) == "unknownSession")
    #expect(desk.machine.machine.value == 2)
  }

  @Test("A session expires by the time of the log, and commands keep it alive")
  func expiry() throws {
    var desk = try Desk()
    let session = try desk.open(.seconds(10))
    for serial in 0..<5 as Range<UInt64> {
      #expect(try desk.once(1, session, serial, settled: serial, after: .seconds(10)) != "?")
    }
    #expect(desk.machine.machine.value == 5)
    #expect(try desk.once(1, session, 4, after: .seconds(11)) == "unknownSession")
    #expect(desk.machine.machine.value == 5)
  }

  @Test("Expired sessions leave the memory, a few with each command")
  func manyExpired() throws {
    var desk = try Desk()
    for _ in 0..<5000 { _ = try desk.open(.seconds(10)) }
    desk.now += 60_000_000_000
    let session = try desk.open()
    for serial in 0..<5001 as Range<UInt64> {
      _ = try desk.once(1, session, serial, settled: serial)
    }
    #expect(desk.machine.sessionCount == 1)
  }

  @Test("A server that restored a snapshot has the same sessions as the others from then on")
  func sameEverywhere() async throws {
    var one = try Desk()
    var sessions: [SessionID] = []
    for _ in 0..<50 { sessions.append(try one.open(.seconds(10))) }
    for session in sessions[..<30] { _ = try one.apply(.close(session)) }
    let snapshot = try await one.snapshot()
    var other = one
    other.machine = SessionMachine(Sum())
    try await other.machine.restore(from: snapshot.meta, reading: snapshot.read())
    for step in 0..<100 {
      // Ten sessions are not used any more, and expire.
      let session = sessions[30 + step % 10]
      let (serial, time) = (UInt64(step), Duration.milliseconds(300))
      _ = try one.once(1, session, serial, settled: serial, after: time)
      _ = try other.once(1, session, serial, settled: serial, after: time)
      #expect(one.machine.sessionCount == other.machine.sessionCount)
    }
  }

  @Test("Commands without a session are written as the machine itself writes them")
  func plainCommands() throws {
    var own = PayloadWriter()
    Sum.encode(42, into: &own)
    var wrapped = PayloadWriter()
    SessionMachine<Sum>.encode(.plain(42), into: &wrapped)
    #expect(own.bytes == wrapped.bytes)
    guard case .plain(42) = try SessionMachine<Sum>.decode(PayloadReader(own.bytes)) else {
      Issue.record("the command of an old log is another one")
      return
    }
  }

  /// What a released version stored must stay readable.
  @Test("Commands and snapshots have the bytes of the documented format")
  func bytes() async throws {
    func hex(_ bytes: [UInt8]) -> String {
      bytes.map { String($0 >> 4, radix: 16) + String($0 & 15, radix: 16) }.joined()
    }
    func encoded(_ command: SessionCommand<Int>) -> String {
      var writer = PayloadWriter()
      SessionMachine<Sum>.encode(command, into: &writer)
      return hex(writer.bytes)
    }
    let mark = "f553455353494f4e"
    #expect(encoded(.open(lifetime: .seconds(1))) == mark + "0100ca9a3b00000000")
    #expect(encoded(.close(SessionID(258))) == mark + "030201000000000000")
    #expect(
      encoded(.once(7, .init(SessionID(1), serial: 3, settled: 2)))
        == mark + "02" + "0100000000000000" + "0300000000000000" + "0200000000000000" + "0107")

    var desk = try Desk()
    let session = try desk.open(.seconds(1))
    _ = try desk.once(7, session, 3, settled: 2)
    let content = try await desk.snapshot().read().readToEnd().bytes
    // One session: its number, lifetime, last use and lowest unsettled serial; a response.
    let piece =
      "0100000000000000" + "00ca9a3b00000000" + "0010a5d4e8000000" + "0200000000000000" + "01"
      + "0300000000000000" + "2c480aa63bcc7535" + "0107"
    #expect(
      hex(content) == mark + "01" + "33000000" + piece + "00000000" + "01bf6576616c756507ff")
  }

  @Test("Until a session is opened, snapshots are those of the machine alone")
  func plainSnapshots() async throws {
    var desk = try Desk()
    _ = try desk.apply(.plain(7))
    let plain = Array([0x01, 0xBF, 0x65] + "value".utf8 + [0x07, 0xFF])
    #expect(try await desk.snapshot().read().readToEnd().bytes == plain)
    // That sessions were there is kept after the last of them.
    let session = try desk.open()
    _ = try desk.apply(.close(session))
    #expect(try await desk.snapshot().read().readToEnd().bytes.first == 0xF5)
  }

  @Test("Messages can travel in any encoding")
  func messages() throws {
    func copy<Value: Codable>(_ value: Value) throws -> Value {
      var writer = PayloadWriter()
      writer.encode(value)
      var reader = PayloadReader(writer.bytes)
      return try reader.decode()
    }
    let location = SessionCommand<Int>.Place(SessionID(1), serial: 2, settled: 1)
    for command in [
      .plain(1), .open(lifetime: .seconds(1)), .once(1, location), .close(SessionID(1)),
    ]
      as [SessionCommand<Int>]
    { #expect("\(try copy(command))" == "\(command)") }
    for response in [.done(1), .opened(SessionID(1)), .closed, .refused(.serialReused)]
      as [SessionResponse<Int>]
    { #expect("\(try copy(response))" == "\(response)") }
  }

  /// Every command comes twice, and every tenth opens a session.
  private static func command(_ number: Int) -> SessionCommand<Int> {
    guard number % 10 > 0 else { return .open(lifetime: .seconds(60)) }
    let serial = UInt64(number / 2)
    // The suite gives the first command the index 1.
    return .once(
      number / 2 + 1, .init(SessionID(1), serial: serial, settled: serial - min(serial, 2)))
  }

  private static let suite = StateMachineSuite(
    makingMachine: { SessionMachine(Sum()) }, makingCommand: Self.command,
    observing: { ["\($0.machine.value)", "\($0.sessionCount)"] })

  @Test("The wrapped machine keeps every rule of state machines", arguments: Self.suite.cases)
  func contract(_ rule: StateMachineCase) async throws {
    try await rule.run()
  }
}
