import Raft
import RaftCoordination
import Testing

/// What a released version stored must stay readable.
@Suite("Coordination's commands and state have the bytes of the documented format")
struct FormatTests {
  /// The bytes as text, with all that is no ASCII character in hexadecimal digits.
  private func text(_ value: some Encodable) -> String {
    var writer = PayloadWriter()
    writer.encode(value)
    return writer.bytes.map { byte in
      0x20..<0x7f ~= byte
        ? String(UnicodeScalar(byte))
        : "<" + String(byte >> 4, radix: 16) + String(byte & 15, radix: 16) + ">"
    }.joined()
  }

  @Test("Commands")
  func commands() {
    typealias Command = Coordination.Command
    // A duration is the upper and the lower half of its attoseconds.
    let second = "elease<9f><00><1b><0d><e0><b6><b3><a7>d<00><00><ff>"
    #expect(
      self.text(Command.acquire(.init("a", by: "me", lease: .seconds(1))))
        == "<01><bf>gacquire<bf>b_0<bf>dnameaaeownerbmegpermits<01>\(second)hisQueued<f5><ff><ff><ff>"
    )
    #expect(
      self.text(Command.renew(name: "a", claim: 1, lease: .seconds(1)))
        == "<01><bf>erenew<bf>dnameaaeclaim<01>\(second)<ff><ff>")
    #expect(
      self.text(Command.release(name: "a", claim: 1))
        == "<01><bf>grelease<bf>dnameaaeclaim<01><ff><ff>")
    let transaction = Coordination.Transaction(
      if: [.init("k", version: nil), .init("l", version: 2)], [.put("k", [9]), .delete("l")])
    #expect(
      self.text(Command.commit(transaction))
        == "<01><bf>fcommit<bf>b_0<bf>"
        + "jconditions<9f><bf>ckeyak<ff><bf>ckeyalgversion<02><ff><ff>"
        + "gchanges<9f><bf>ckeyakevalueA<09><ff><bf>ckeyal<ff><ff><ff><ff><ff>")
  }

  @Test("The state")
  func state() throws {
    var trial = CoordinationFixture()
    _ = try trial.acquire("a")
    _ = try trial.acquire("a")
    try trial.apply(.commit(.init([.put("k", [9])])))
    let times = "elease<1b><00><00><00><02>T<0b><e4><00>cend<1b><00><00><00><eb>(<b0><f4><00>"
    #expect(
      self.text(trial.coordination)
        == "<01><bf>elocks<bf>elocks<9f><bf>dnameaagpermits<01>fclaims<9f>"
        + "<bf>fnumber<01>eowner`\(times)etoken<02><ff><bf>fnumber<03>eowner`\(times)<ff>"
        + "<ff><ff><ff>dtime<1b><00><00><00><e8><d4><a5><10><00>dlast<03><ff>"
        + "dtree<bf>gentries<9f><bf>ckeyakevalueA<09>gversion<03><ff><ff>"
        + "ghistory<9f><bf>hrevision<03>gchanges<9f><bf>ckeyakevalueA<09><ff><ff><ff><ff>"
        + "hrevision<03>iforgotten<00><ff><ff>")
  }
}
