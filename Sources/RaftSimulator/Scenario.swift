/// Everything that decides how a run goes: the same scenario, the same run, in any process.
public struct Scenario: Hashable, Sendable {
  /// What runs in the simulated world.
  public enum Subject: String, Hashable, Sendable, CaseIterable {
    /// The protocol alone; a step is one input that is given to one engine.
    case engines
    /// Whole nodes with their runtime; a step is one piece of work on their one thread.
    case nodes
  }

  /// What is simulated, and what the clients there ask for.
  @nonexhaustive
  public enum Kind: String, Hashable, Sendable, CaseIterable {
    /// See ``Subject/engines``.
    case engines
    /// See ``Subject/nodes``.
    case nodes
    /// Such nodes with the machine of RaftCoordination, and clients that retry their requests, hold
    /// locks and watch keys.
    case coordination
    /// Servers that form and heal their cluster from a list of peers, and clients that write at any
    /// of them.
    case cluster
    /// Nodes on hosts, which are quiescent while no client calls.
    case hosted
    /// The servers of ``cluster``, whose commands run only on the leader, which logs their changes.
    case effects
    /// Nodes whose entries and snapshots become corrupt, and are repaired from their peers.
    case repairs
  }

  /// What a run can be made of in part: each has a number, from 1 on in the order in which they
  /// come, and what it draws depends on the seed and that number alone.
  public enum Piece: String, Hashable, Sendable, CaseIterable {
    /// A fault.
    case fault = "faults"
    /// A fault that waits for a certain point in the protocol.
    case ambush = "ambushes"
    /// One turn of a client, in which it may ask for something.
    case request = "calls"
  }

  /// The seed of all random decisions.
  public var seed: UInt64
  /// What is simulated.
  public var kind: Kind
  /// What runs in the simulated world.
  public var subject: Subject {
    get { self.kind == .engines ? .engines : .nodes }
    set { self.kind = newValue == .engines ? .engines : .nodes }
  }
  /// Which faults occur, and how often.
  public var profile: Profile
  /// How many steps there are before the faults end.
  public var steps: Int
  /// How many nodes there are, from 1 to 9; `nil` lets the seed decide.
  public var nodeCount: Int?
  /// Which faults come.
  public var faults = Selection.all
  /// Which ambushes do.
  public var ambushes = Selection.all
  /// Which requests clients make before the faults end.
  public var requests = Selection.all

  /// A run of this seed.
  public init(
    seed: UInt64, of subject: Subject = .engines, profile: Profile = .chaos,
    steps: Int = 100_000, nodeCount: Int? = nil
  ) {
    self.seed = seed
    self.kind = subject == .engines ? .engines : .nodes
    self.profile = profile
    self.steps = steps
    self.nodeCount = nodeCount
  }

  /// A run of this seed.
  public init(seed: UInt64, kind: Kind, steps: Int = 100_000) {
    self.init(seed: seed, steps: steps)
    self.kind = kind
  }

  /// Which pieces of a kind take place.
  public subscript(kind: Piece) -> Selection {
    get {
      switch kind {
      case .fault: self.faults
      case .ambush: self.ambushes
      case .request: self.requests
      }
    }
    set {
      switch kind {
      case .fault: self.faults = newValue
      case .ambush: self.ambushes = newValue
      case .request: self.requests = newValue
      }
    }
  }

  /// The words that name this scenario to `raft-sim replay`.
  public var arguments: String {
    "\(self.seed)" + (self.kind.flag.map { " --\($0)" } ?? "")
      + " --profile \(self.profile.name) --steps \(self.steps)"
      + (self.nodeCount.map { " --nodes \($0)" } ?? "")
      + Piece.allCases.map { self[$0].arguments($0.rawValue) }.joined()
  }
}

extension Scenario.Kind {
  /// The flag that names it to `raft-sim`; `nil` for what is run without one.
  fileprivate var flag: String? {
    switch self {
    case .engines: nil
    case .nodes: "node"
    case .coordination: "coordination"
    case .cluster: "cluster"
    case .hosted: "hosted"
    case .effects: "effects"
    case .repairs: "repairs"
    }
  }

  /// Whether its servers form their cluster themselves.
  var formsCluster: Bool { self == .cluster || self == .effects }
}

/// How many faults, ambushes and client requests a run reached in its fault phase, including those
/// that its scenario leaves out.
public struct PieceCounts: Hashable, Sendable {
  private var faults = 0
  private var ambushes = 0
  private var requests = 0

  init() {}

  /// How many there were of a kind.
  public internal(set) subscript(kind: Scenario.Piece) -> Int {
    get {
      switch kind {
      case .fault: self.faults
      case .ambush: self.ambushes
      case .request: self.requests
      }
    }
    set {
      switch kind {
      case .fault: self.faults = newValue
      case .ambush: self.ambushes = newValue
      case .request: self.requests = newValue
      }
    }
  }
}
