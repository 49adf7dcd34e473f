import RaftTesting
import Testing

@testable import RaftCluster
@testable import RaftService

@Suite("The format of the outcomes of effects")
struct OutcomeFormatTests {
  private typealias Charge = Checkout.Charge

  @Test("Beside release 0.6.0, nothing enters the log that it cannot read")
  func olderRelease() async throws {
    try await Checkout.run { cluster, provider in
      try await cluster[1].transferLeadership(to: 1)
      try await cluster.advance(by: .seconds(5))
      try cluster[3].forwarding.versions[3] = 7
      try await cluster.charge(Charge(name: "a", receiptLength: 1), Charge(name: "b"))
      try await cluster.advance(by: .seconds(5))
      try await cluster.cancel("b")
      #expect(try await cluster.ends(after: 30).isEmpty && provider.calls.isEmpty)
      try cluster[3].forwarding.versions[3] = ServiceState.version
      #expect(
        try await cluster.ends(after: 5) == ["a succeeded 1 r", "b cancelledBeforeAttempt 0"])
    }
  }

  @Test("Outcomes have the bytes of version 8, in actions, entries and snapshots")
  func format() async throws {
    var options = EffectOptions()
    options.name = "n"
    options.completion = [0xA2]
    options.keepsGivenUp = true
    let actions: [Action] = [
      .completing(effectOf: Timestamp(nanoseconds: 5)), .cancelKeepingCompletion(name: "n"),
      .request([0xA3], options),
    ]
    let golden = [UInt8](
      hex: """
        0a 0500000000000000  09 01000000 6e  08 01000000 a3 01 01000000 6e 00 ffffffff ffffffff ffffffff
        00ca9a3b00000000 00b864d945000000 01 01000000 a2
        """)
    #expect(try actions.bytes == golden && [Action](decoding: golden) == actions)

    let stamp = Stamp(time: .epoch, number: 1)
    let stampBytes: String = "0000000000000000 0100000000000000"
    let entries: [(ApplicationEntry, String)] = [
      (.success(stamp, [0xA4]), "09 \(stampBytes) 01000000 a4"),
      (.unattempted(stamp), "0a \(stampBytes)"),
    ]
    for (entry, hex) in entries {
      var writer = PayloadWriter()
      writer.write(entry)
      var reader = PayloadReader(writer.bytes)
      #expect(try writer.bytes == [UInt8](hex: hex) && reader.readApplicationEntry() == entry)
    }

    var application = ApplicationState()
    application.apply(Cause(index: 1, time: .epoch, actions: actions))
    _ = application.apply(EffectReport(stamp, value: [0xA4]), at: .epoch)
    application.apply(Cause(index: 2, time: .epoch, actions: actions))
    func bytes(of application: ApplicationState?) async throws -> [UInt8] {
      var state = ServiceState()
      state.application = application
      let frozen = ServiceState.Frozen(state: state, machine: RecordingMachine())
      return try await KeyTableTests.stored(frozen.write).readToEnd().bytes
    }
    let written: [UInt8] = try await bytes(of: application)
    let end = [UInt8](
      hex: """
        18000000 \(stampBytes) 00 00 01 01000000 a4 00000000
        15000000 0000000000000000 0200000000000000 01 00000000 00000000
        """)
    #expect(written[8] == 8 && Array(written.suffix(end.count)) == end)
    let read = try await ServiceState.read(
      from: KeyTableTests.meta(hasEnvelopes: false),
      KeyTableTests.stored { try await $0.write(written) })
    #expect(try await bytes(of: read.state.application) == written)
  }
}
