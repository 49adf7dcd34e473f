import RaftEngine

/// A sequence of ordinary faults of the network, disks and operators, in the order that is most
/// likely to expose a bug.
enum Plot {
  case respite(Respite)
  case returning(ReturningMember)
  case diverging(DivergingTail)
  case deaf(DeafLeader)
  case handingOn(HandingOn)

  /// A period without faults, in which the cluster converges; then another sequence runs alone.
  struct Respite {
    enum Act {
      case gathering
      case prologue
    }

    var act = Act.gathering
  }

  /// A peer's responses are on their way while it is removed, perhaps gets an empty disk, and is
  /// added again; then they arrive.
  struct ReturningMember {
    enum Act {
      case removal
      case addition
      case arrival
    }

    let leader: LeaderID
    let peer: NodeID
    let losesDisk: Bool
    let deadline: Int64
    var act = Act.removal
  }

  /// A node writes what reaches no other, is cut off, and comes back to a leader that has gone on;
  /// that leader's entries arrive haltingly, its heartbeats at once.
  struct DivergingTail {
    enum Act {
      case parting
      case reunion
      case halting(turns: Int)
    }

    let leader: LeaderID
    let node: NodeID
    let deadline: Int64
    var act = Act.parting
  }

  /// A leader is paused while the responses to its last messages are held back and another leader
  /// is elected; then it gets a read, then the old responses, and resumes.
  struct DeafLeader {
    enum Act {
      case stop
      case question
    }

    let leader: LeaderID
    var act = Act.stop
  }

  /// A leader hands over and its successor hands on at once, as when servers are restarted one
  /// after the other; one voter hears nothing from the one between.
  struct HandingOn {
    enum Act {
      case election
      case arrival
    }

    let leader: LeaderID
    let successor: NodeID
    let next: NodeID
    let voter: NodeID
    let deadline: Int64
    var act = Act.election
  }
}
