import Raft
import Testing

@testable import RaftCluster

@Suite("A new server that shares one address with a cluster of one member")
struct StrangerTests {
  @Test(
    "It joins a cluster that began there, but none that has shrunk to it",
    arguments: [([], true), (["a"], true), (["a", "b", "c"], false)] as [([String], Bool)])
  func joining(peers: [String], joins: Bool) {
    let own = DiscoveryMessage(member: Member(id: 4, address: "x"), peers: ["a", "x", "y"])
    var other = DiscoveryMessage(member: Member(id: 1, address: "a"), peers: peers)
    other.addresses = ["a"]
    #expect((own.objection(to: other, confirmed: ["a"]) == nil) == joins)
  }
}
