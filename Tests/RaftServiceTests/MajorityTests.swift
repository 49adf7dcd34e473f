import Raft
import RaftCluster
import Testing

@Suite("Working majorities")
struct MajorityTests {
  /// The sets of voters, the servers that work, and how many more may fail; `nil` without a majority.
  private static let table: [([[NodeID]], [NodeID], Int?)] = [
    ([[]], [1], nil),
    ([[1]], [1], 0),
    ([[1, 2]], [1], nil),
    ([[1, 2, 3]], [1, 2, 3], 1),
    ([[1, 2, 3]], [1, 3], 0),
    ([[1, 2, 3]], [1, 4, 5], nil),
    ([[1, 2, 3, 4]], [1, 2], nil),
    ([[1, 2, 3, 4]], [1, 2, 3, 4], 1),
    ([[1, 2, 3, 4, 5]], [1, 2, 3, 4, 5], 2),
    ([[1, 2, 3], [3, 4, 5]], [1, 2, 3], nil),
    ([[1, 2, 3], [3, 4, 5]], [3, 4, 5], nil),
    ([[1, 2, 3], [3, 4, 5]], [1, 3, 5], 0),
    ([[1, 2, 3], [1, 2, 3, 4, 5]], [1, 2, 3, 4, 5], 1),
    ([[1, 2, 3], [1, 2, 3, 4, 5]], [1, 2, 4, 5], 0),
  ]

  @Test("Each set of voters needs its own majority", arguments: Self.table)
  func majority(voters: [[NodeID]], working: [NodeID], spare: Int?) {
    let redundancy = Redundancy(ofEach: voters, where: working.contains)
    #expect(redundancy.failuresTolerated == spare ?? 0)
    for margin in 0...3 { #expect(redundancy.works(margin: margin) == (margin <= spare ?? -1)) }
    #expect(redundancy.works(on: [1, 2, 3, 4, 5]) == (spare != nil))
    #expect(Redundancy(ofEach: voters) { _ in true }.works(on: working) == (spare != nil))
  }
}
