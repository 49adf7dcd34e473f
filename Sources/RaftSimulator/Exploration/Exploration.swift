import RaftEngine

/// A small cluster and a bounded number of actions, all of whose interleavings are searched.
package struct Exploration: Sendable {
  /// Something that a client, an operator, a timer or a fault does to a node.
  enum Action: Hashable {
    case campaign, write, read, heartbeat, snapshot
    case change(MembershipChange)
    case transfer(to: NodeID)
    /// A minute passes at a leader: its quorum contact, appends, reads and transfer time out.
    case timeout
    /// The node loses power and its unsynced writes, and restarts.
    case crash
    /// The node restarts with an empty disk.
    case wipe
  }

  /// How often an action may happen on one path, and at which nodes; `nil` for all.
  struct Bound {
    let count: Int, action: Action, nodes: [NodeID]?

    init(_ count: Int, _ action: Action, at nodes: [NodeID]? = nil) {
      (self.count, self.action, self.nodes) = (count, action, nodes)
    }
  }

  /// How a search ended.
  package enum Verdict: Equatable, Sendable {
    /// Every state was visited, and no checker found anything.
    case complete
    /// There are more states than the limit.
    case unfinished
    /// Every state was visited, but none has the situation that the scenario is about.
    case vacuous
    /// A checker found this, and the path has a line for each step that leads to it.
    case violation(Property, evidence: String, path: [String])
  }

  /// The result of a search; the depth is the number of transitions to the farthest state.
  package struct Report: Equatable, Sendable {
    package var verdict = Verdict.complete
    package var states = 1, transitions = 0, depth = 0
  }

  package let name: String
  /// Commands of a transcript that change the default: three voters without pre-votes.
  var setup: [TranscriptCommand] = []
  /// The nodes that elect node 1 and commit its first entry before the search begins.
  var electors: [NodeID] = []
  /// The nodes between which every message is lost.
  var separated: [NodeID] = []
  /// The nodes whose syncs are steps of their own; the others sync within each step.
  var slowDisks: [NodeID] = []
  /// The nodes whose state machines work in steps of their own.
  var slowMachines: [NodeID] = []
  var bounds: [Bound]
  /// What some step must reach, so that bounds which are too tight do not pass unnoticed.
  let goal: @Sendable (World) -> Bool

  /// The bounds, as in `2 campaign, 1 crash at 1|2`.
  package var summary: String {
    let link = self.separated.map { "\($0)" }.joined(separator: "-")
    return self.bounds.map { bound in
      let nodes = bound.nodes.map { " at " + $0.map { "\($0)" }.joined(separator: "|") }
      return "\(bound.count) \(ValueFormatter.of(bound.action).prefix { $0 != " " })\(nodes ?? "")"
    }.joined(separator: ", ") + (link.isEmpty ? "" : "; no link \(link)")
  }

  /// Searches until all states are visited, one has a violation, or there are too many.
  package func run(statesMax: Int) -> Report { StateSearch(self).run(statesMax: statesMax) }
}
