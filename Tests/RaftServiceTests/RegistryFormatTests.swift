import Raft
import Testing

@testable import RaftCluster

@Suite("Versions 2 and 3 of the registry, and the records of members")
struct RegistryFormatTests {
  private static let commands: [GroupRegistry.Command] = [
    .describe(1, .init(zone: "a"), avoiding: [2]), .register(1, store: 7),
    .raise(3, includesExisting: true),
    .create("g", on: [], count: 1, avoiding: [], isRestored: false),
  ]
  private static let storedCommands = [UInt8](
    hex: """
      019fbf686465736372696265bf625f3001625f31bf647a6f6e6561616a69734578636c75646564f4ff686176
      6f6964696e679f02ffffffbf687265676973746572bf625f30016573746f726507ffffbf657261697365bf62
      5f300370696e636c756465734578697374696e67f5ffffbf66637265617465bf625f306167626f6e9fff6563
      6f756e74016861766f6964696e679fff6a6973526573746f726564f4ffffff
      """)
  private static let storedState = [UInt8](
    hex: """
      01bf6667726f757073bf6167bf666e756d62657201676c656176696e679fff68666f756e646572739fbf6673
      657276657201666e756d6265721b53e861e0bcbc8db7ffff687265766973696f6e01646c6f73749fff686172
      726976696e679fff6e6d616368696e6556657273696f6e036573656174739fbf6673657276657201666e756d
      6265721b53e861e0bcbc8db7ffffffff69756e736574746c6564bfff687265766973696f6e016e6d61636869
      6e6556657273696f6e0367736572766572739f01bf6573746f7265076a6973447261696e696e67f469736561
      74436f756e7401ffff6870726f66696c65739f01bf647a6f6e6561616a69734578636c75646564f4ffff6a6c
      6173744e756d62657201676368616e6765739fbf646e616d656167666e756d62657201ffffff
      """)

  @Test("Stored commands keep their meaning, and the stored state is what they make")
  func registry() throws {
    var registry = GroupRegistry()
    let first = LogID(leader: LeaderID(term: 1, node: 1), index: 0)
    for command in Self.commands {
      _ = registry.apply(command, in: ApplyContext(logID: first, timestamp: .epoch))
    }
    #expect(try Self.storedCommands.decoded() == Self.commands)
    #expect([UInt8](encoding: registry) == Self.storedState)
    let stored: GroupRegistry = try Self.storedState.decoded()
    #expect(stored.profile(of: 1).zone == "a" && stored.groups["g"]?.machineVersion == 3)
    #expect(Self.commands.map(GroupRegistry.version) == [2, 1, 2, 1])
  }

  private static let replacingCommands: [GroupRegistry.Command] = [
    .stage("g", after: nil, avoiding: [2]), .discard("g", number: 2),
    .stage("g", after: 2, avoiding: []), .swap("g", number: 3),
  ]
  private static let storedReplacingCommands = [UInt8](
    hex: """
      019fbf657374616765bf625f3061676861766f6964696e679f02ffffffbf6764697363617264bf625f306167
      666e756d62657202ffffbf657374616765bf625f306167656166746572026861766f6964696e679fffffffbf
      6473776170bf625f306167666e756d62657203ffffff
      """)
  private static let storedReplacingState = [UInt8](
    hex: """
      01bf6667726f757073bf6167bf666e756d62657203676c656176696e679fff68666f756e646572739fff6872
      65766973696f6e04646c6f73749fff686172726976696e679fff6e6d616368696e6556657273696f6e036573
      656174739fbf6673657276657201666e756d6265721b1450594f0b48e220ffff70696e686572697465644c69
      6e6561676501ffff6c636f756e7465727061727473bf6167bf666e756d62657201676c656176696e679fbf66
      73657276657201666e756d6265721b53e861e0bcbc8db7ffff68666f756e646572739fff687265766973696f
      6e016d6861726d6c657373436f756e7400646c6f73749fff686172726976696e679fff6e6d616368696e6556
      657273696f6e036573656174739fffffff69756e736574746c6564bfff687265766973696f6e066e6d616368
      696e6556657273696f6e0367736572766572739f01bf6573746f7265076a6973447261696e696e67f4697365
      6174436f756e7401ffff6870726f66696c65739f01bf647a6f6e6561616a69734578636c75646564f4ffff6a
      6c6173744e756d62657203676368616e6765739fbf646e616d656167666e756d62657201ffbf646e616d6561
      67666e756d62657202ffbf646e616d656167666e756d62657202ffbf646e616d656167666e756d62657203ff
      bf646e616d656167666e756d62657201ffbf646e616d656167666e756d62657203ffffff
      """)

  @Test("The stored commands of a replacement need version 3, and make the stored state")
  func replacement() throws {
    var registry: GroupRegistry = try Self.storedState.decoded()
    let first = LogID(leader: LeaderID(term: 1, node: 1), index: 0)
    for command in Self.replacingCommands {
      _ = registry.apply(command, in: ApplyContext(logID: first, timestamp: .epoch))
    }
    #expect(try Self.storedReplacingCommands.decoded() == Self.replacingCommands)
    #expect([UInt8](encoding: registry) == Self.storedReplacingState)
    let stored: GroupRegistry = try Self.storedReplacingState.decoded()
    #expect(stored.groups["g"]?.number == 3 && stored.predecessor(of: "g")?.number == 1)
    #expect(Self.replacingCommands.map(GroupRegistry.version) == [3, 3, 3, 3])
  }

  @Test("The list of dead voters has the documented text, and a malformed entry is skipped")
  func deadVoters() throws {
    let text = "2 9 b:1 voter 3 10 c:1 learner"
    func voters(in text: String) throws -> [DeadVoter] {
      try Membership(voters: [Member(id: 1, address: "a:1", metadata: ["raft.dead-voters": text])])
        .deadVoters
    }
    let expected = [
      DeadVoter(id: 2, incarnation: Incarnation(9), address: "b:1", isReplaced: false),
      DeadVoter(id: 3, incarnation: Incarnation(10), address: "c:1", isReplaced: true),
    ]
    #expect(try voters(in: text) == expected)
    #expect(
      [Member(id: 1, address: "a:1")].recording(expected)[0].metadata == ["raft.dead-voters": text])
    #expect(try voters(in: "x -1 b:1 voter " + text) == expected)
  }
}
