import RaftSimulator
import Testing

@testable import raft_chaos

@Suite("The checks of raft-chaos report violations")
struct HistoryTests {
  private static let line = Ledger.Line(key: "w0-1", value: "7")

  @Test("An acknowledged write that is lost, changed or was not looked for is reported")
  func lostWrites() {
    let ledger = Ledger()
    ledger.note(Self.line, .done(12))
    #expect(ledger.losses(at: "server 3", holding: ["w0-1": "7"]) == [])
    #expect(
      ledger.losses(at: "server 3", holding: ["w0-1": nil])
        == ["w0-1: '7' was acknowledged, server 3 has nothing"])
    #expect(
      ledger.losses(at: "server 3", holding: ["w0-1": "8"])
        == ["w0-1: '7' was acknowledged, server 3 has '8'"])
    #expect(
      ledger.losses(at: "server 3", holding: [:])
        == ["w0-1: it was acknowledged, and server 3 was not asked for it"])
  }

  @Test("A write that was rejected, or whose outcome is unknown, may be missing")
  func unacknowledgedWrites() {
    let ledger = Ledger()
    ledger.note(Self.line, .unknown("no response"))
    ledger.note(Ledger.Line(key: "w0-2", value: "8"), .rejected("no leader"))
    #expect(ledger.losses(at: "server 1", holding: ["w0-1": nil]) == [])
    #expect(ledger.unknownCount == 1)
  }

  @Test("A state with a lost, doubled, rejected or later write, or with a gap, is reported")
  func states() {
    let ledger = Ledger()
    func write(_ key: String, _ outcome: ServerClient.Outcome<UInt64>) {
      ledger.begin(Ledger.Line(key: key, value: ""))
      ledger.note(Ledger.Line(key: key, value: ""), outcome)
    }
    write("a", .done(1))
    let from = ledger.mark
    write("b", .done(2))
    write("c", .done(3))
    write("rejected", .rejected("no leader"))
    write("unknown", .unknown("timeout"))
    let to = ledger.mark
    write("later", .unknown("timeout"))
    func violations(_ versions: [String: UInt64]) -> [String] {
      ledger.violations(
        in: versions.mapValues { .init(value: "", version: $0) }, from: from, to: to)
    }
    let all: [String: UInt64] = ["a": 1, "b": 2, "c": 3]
    func with(_ key: String) -> [String] { violations(all.merging([key: 4]) { $1 }) }
    #expect(violations(["a": 1]) == [] && violations(all) == [] && with("unknown") == [])
    #expect(violations([:]) == ["a was acknowledged with version 1, and is missing"])
    #expect(violations(["a": 1, "c": 3]) == ["b was acknowledged with version 2, and is missing"])
    #expect(with("c") == ["c was acknowledged with version 3, and has '' with version 4"])
    #expect(with("again-unknown") == ["unknown was applied twice"])
    #expect(with("rejected") == ["rejected took effect, although the response was: no leader"])
    #expect(with("later") == ["later is there, although it was written later"])
  }

  @Test("A read of what had been overwritten before it was asked for is reported")
  func staleRead() throws {
    var history = ClientHistory()
    let first = history.invoke(.write(1), onKey: 0, byClient: 0)
    history.succeed(first, with: .written(version: 5))
    let second = history.invoke(.write(2), onKey: 0, byClient: 0)
    history.succeed(second, with: .written(version: 6))
    #expect(FinalCheck.checkLinearizability(history) == [])
    let read = history.invoke(.read, onKey: 0, byClient: 1)
    history.succeed(read, with: .read(RegisterState(value: 1, version: 5)))
    let finding = try #require(FinalCheck.checkLinearizability(history).first)
    #expect(finding.contains("key 0 is not linearizable since #2 ended"))
  }

  @Test("An acknowledged write to a register that nobody sees any more is reported")
  func lostRegister() {
    var history = ClientHistory()
    let write = history.invoke(.write(1), onKey: 3, byClient: 0)
    history.succeed(write, with: .written(version: 5))
    let read = history.invoke(.read, onKey: 3, byClient: 1)
    history.succeed(read, with: .read(.absent))
    #expect(FinalCheck.checkLinearizability(history).count == 1)
  }

  @Test("A finding decides about the exit status and names its seed and the directory")
  func report() {
    var tally = Tally()
    tally.rounds = 1
    tally.count(.powerCut)
    let good = TallyReport(tally: tally, network: "wires", kept: nil)
    #expect(good.text.contains("1 round, 1 fault: nothing acknowledged was lost"))
    tally.findings = [Tally.Finding(seed: 9, what: "a write is lost")]
    let bad = TallyReport(tally: tally, network: "wires", kept: "/tmp/x")
    #expect(bad.text.contains("1 finding\n  seed 9: a write is lost"))
    #expect(bad.text.contains("kept in /tmp/x"))
    #expect(bad.json.contains(#""powerCut":1"#))
    #expect(bad.json.contains(#""findings":[{"seed":9,"what":"a write is lost"}]"#))
  }
}
