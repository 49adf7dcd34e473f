import RaftEngine

/// A sequence of ordinary faults of the network, disks and operators, in the order that is most
/// likely to expose a bug.
enum FaultSequence {
  case respite(QuietPeriod)
  case returning(ReturningMember)
  case diverging(DivergingTail)
  case deaf(StaleLeader)
  case handingOn(ChainedTransfer)
  case founding(ContestedFounding)
  case lateFounder(LateFounder)

  /// A period without faults, in which the cluster converges; then another sequence runs alone.
  struct QuietPeriod {
    enum Phase {
      case gathering
      case prologue
    }

    var act = Phase.gathering
  }

  /// A peer's responses are on their way while it is removed, perhaps gets an empty disk, and is
  /// added again; then they arrive.
  struct ReturningMember {
    enum Phase {
      case removal
      case addition
      case arrival
    }

    let leader: LeaderID
    let peer: NodeID
    let losesDisk: Bool
    let deadline: Int64
    var act = Phase.removal
  }

  /// A node writes what reaches no other, is cut off, and comes back to a leader that has gone on;
  /// that leader's entries arrive haltingly, its heartbeats at once.
  struct DivergingTail {
    enum Phase {
      case parting
      case reunion
      case halting(turns: Int)
    }

    let leader: LeaderID
    let node: NodeID
    let deadline: Int64
    var act = Phase.parting
  }

  /// A leader is paused while the responses to its last messages are held back and another leader
  /// is elected; then it gets a read, then the old responses, and resumes.
  struct StaleLeader {
    enum Phase {
      case stop
      case preVote
    }

    let leader: LeaderID
    var act = Phase.stop
  }

  /// A leader hands over and its successor hands on at once, as when servers are restarted one
  /// after the other; one voter hears nothing from the one between.
  struct ChainedTransfer {
    enum Phase {
      case election
      case arrival
    }

    let leader: LeaderID
    let successor: NodeID
    let next: NodeID
    let voter: NodeID
    let deadline: Int64
    var act = Phase.election
  }

  /// One voter is cut off before another has ever responded.
  ///
  /// That one helps to commit entries and loses its disk; then the two meet without the leader.
  struct LateFounder {
    enum Phase {
      case absence
      case presence
      case loss
    }

    /// Whether the voter is cut off only when it has a membership that names it.
    let awaitsNames: Bool
    var deadline: Int64
    var act = Phase.absence
  }

  /// Two founders campaign in the first term, and a voter without a membership votes for the loser.
  ///
  /// No other fault follows until that voter has entries, since any new election would free it.
  struct ContestedFounding {
    enum Phase {
      case election
      case catchUp
    }

    let voter: NodeID
    var deadline: Int64
    var act = Phase.election
  }
}
