import Raft
import Testing

@testable import RaftCluster

@Suite("The stored forms of operations, timers, side effects and events")
struct ApplicationFormatTests {
  private static let actions: [Action] = [
    .schedule([0xA1], at: Timestamp(nanoseconds: 7), id: "t"), .cancel(id: "u"), .publish([0xA2]),
    .perform([0xA3]),
  ]

  private static func time(_ nanoseconds: UInt64) -> Timestamp {
    Timestamp(nanoseconds: nanoseconds)
  }

  @Test("Actions have the bytes of version 1")
  func actionBytes() throws {
    let golden = [UInt8](
      hex: """
        01 01000000 a1 0700000000000000 01 01000000 74  02 01000000 75  03 01000000 a2  04 01000000 a3
        """)
    #expect(Self.actions.bytes == golden)
    #expect(try [Action](decoding: golden) == Self.actions)
    #expect(throws: (any Error).self) { try [Action](decoding: golden.dropLast()) }
    #expect(throws: (any Error).self) { try [Action](decoding: [8]) }
  }

  @Test(
    "The envelopes of timers and reports have the bytes of version 1",
    arguments: [
      ("20", "", WriteEnvelope(.timer(Stamp(time: Self.time(7), number: 2)))),
      (
        "40", "01 02000000 6e6f",
        WriteEnvelope(.report(EffectReport(Stamp(time: Self.time(7), number: 2), failure: "no")))
      ),
    ])
  func envelopes(flags: String, end: String, envelope: WriteEnvelope) throws {
    let zeros = String(repeating: "00", count: 16)
    let golden = [UInt8](
      hex: "f69d454e564c50c1 \(flags) \(zeros) 0700000000000000 0200000000000000 \(end)")
    var (writer, reader) = (PayloadWriter(), PayloadReader(golden))
    envelope.write(to: &writer)
    #expect(writer.bytes == golden)
    #expect(try WriteEnvelope(from: &reader) == envelope)
  }

  @Test("The state has the bytes of version 4 of a snapshot")
  func stateBytes() async throws {
    let golden = [UInt8](
      hex: """
        0200000000000000 0000000000000000 0000000000000000
        1b000000 0700000000000000 0100000000000000 01 01000000 74 01000000 a1 00000000
        27000000 0500000000000000 0200000000000000 01000000 a3 01000000 02000000 6e6f
          c699053c00000000 00000000
        0d000000 01000000 a2 0500000000000000 00000000
        """)
    var state = ServiceState()
    state.application = ApplicationState()
    state.application?.apply(Cause(index: 1, time: Self.time(5), actions: Self.actions))
    let report = EffectReport(Stamp(time: Self.time(5), number: 2), failure: "no")
    #expect(state.application?.apply(report, at: Self.time(6)) == true)

    func bytes(of state: ServiceState) async throws -> [UInt8] {
      let frozen = ServiceState.Frozen(state: state, machine: RecordingMachine())
      return try await KeyTableTests.stored(frozen.write).readToEnd().bytes
    }
    let written = try await bytes(of: state)
    #expect(written[8] == 4)
    #expect(Array(written.suffix(golden.count)) == golden)
    let read = try await ServiceState.read(
      from: KeyTableTests.meta(), KeyTableTests.stored { try await $0.write(written) })
    #expect(try await bytes(of: read.state) == written)
    var restored = try #require(read.state.application)
    restored.apply(Cause(index: 2, time: Self.time(8), actions: [.cancel(id: "t")]))
    #expect(restored.timers.isEmpty)
    #expect(restored.pending.retryCount == 1)
  }

  @Test("An operation reads the log entries of an enum with a case of its name")
  func enumCases() throws {
    enum Command: Codable {
      case disarm(name: String)
      case other(name: String)
    }
    var writer = PayloadWriter()
    writer.encode(Command.disarm(name: "a"))
    let command = try Alarms.decode(PayloadReader(writer.bytes))
    #expect((command.operation as? Alarms.Disarm)?.name == "a")
    var own = PayloadWriter()
    Alarms.encode(command, into: &own)
    #expect(own.bytes == writer.bytes)

    writer = PayloadWriter()
    writer.encode(Command.other(name: "a"))
    let error = #expect(throws: DecodingError.self) {
      try Alarms.decode(PayloadReader(writer.bytes))
    }
    #expect(String(describing: error).contains("Alarms has no operation 'other'"))
  }

  @Test("The pauses between the attempts of a side effect double up to five minutes")
  func backoff() {
    var state = ApplicationState()
    state.lastNumber = 63
    state.apply(Cause(index: 1, time: .epoch, actions: [.perform([])]))
    let report = EffectReport(Stamp(time: .epoch, number: 64), failure: "no")
    let pauses = (0..<11).map { _ in
      _ = state.apply(report, at: .epoch)
      return state.attempts.map { Int($0.key.time.nanoseconds / 1_000_000_000) }
    }
    #expect(pauses == [[1], [2], [4], [8], [16], [32], [64], [128], [256], [300], [300]])
  }

  @Test("Events resume exactly at the oldest kept position, and not at an older or foreign one")
  func positions() throws {
    var buffer = EventBuffer()
    for number: UInt8 in 1...5 { buffer.append([number], at: Self.time(10)) }
    buffer.trim(to: 2 * 65)
    func read(time: UInt64 = 10, _ number: UInt64) throws -> [UInt8]? {
      let position = try #require(EventPosition("\(time)-\(number)"))
      return try buffer.events(after: position)?.flatMap(\.bytes)
    }
    #expect(try read(3) == [4, 5])
    #expect(try read(5) == [])
    #expect(try read(6) == nil)
    for (time, number): (UInt64, UInt64) in [(10, 2), (9, 4)] {
      let error = #expect(throws: ClusterError.self) { try read(time: time, number) }
      #expect(error?.kind == .eventsLost)
    }
    #expect(["", "1", "1-", "-1-2", "1-2-3", "a-1"].compactMap(EventPosition.init).isEmpty)
  }
}
