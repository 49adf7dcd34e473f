import RaftTesting
import TestServers

/// A machine that shows every number that was written, and how often.
protocol NumberList: StateMachine {
  var numbers: [Int] { get }

  static func adding(_ number: Int) -> Command
}

/// The application of most scenarios.
struct Register: ReplicatedState, NumberList, PartlyEncoded {
  typealias Event = Int
  typealias Effect = Int

  enum CodingKeys: CodingKey { case numbers, notes }
  static let transientFields: Set<String> = ["stateFlaw", "eventFlaw"]

  struct Add: ReplicatedOperation {
    var number: Int
    var note: String?

    func apply(to register: inout Register, in step: Step<Register>) {
      register.numbers.append(self.number + register.stateFlaw)
      if let note { register.notes.append(note) }
    }
  }

  struct DeleteNotes: ReplicatedOperation {
    var freesSpace: Bool { true }

    func apply(to register: inout Register, in step: Step<Register>) { register.notes = [] }
  }

  /// Publishes a number, now or from a timer.
  struct Announce: ReplicatedOperation {
    var number: Int
    var delay: Int?

    func apply(to register: inout Register, in step: Step<Register>) {
      guard let delay else { return step.publish(self.number + register.eventFlaw) }
      step.schedule(Announce(number: self.number), after: .seconds(delay))
    }
  }

  struct Send: ReplicatedOperation {
    var number: Int
    var attempts: Int?

    func apply(to register: inout Register, in step: Step<Register>) {
      step.perform(self.number, retries: EffectRetries(attempts: self.attempts))
    }
  }

  static let operations: Operations<Register> = [
    "add": Add.self, "delete": DeleteNotes.self, "announce": Announce.self, "send": Send.self,
  ]

  var numbers: [Int] = []
  var notes: [String] = []
  /// What a build that is not deterministic adds to the numbers of its state, and to those of its events.
  var stateFlaw: Int = 0
  var eventFlaw: Int = 0

  static func adding(_ number: Int) -> AnyOperation<Register> { AnyOperation(Add(number: number)) }
}

/// A build of the ``Register`` that can only add.
struct ReducedRegister: ReplicatedState {
  typealias Event = Int
  typealias Effect = Int

  struct Add: ReplicatedOperation {
    var number: Int

    func apply(to register: inout ReducedRegister, in step: Step<ReducedRegister>) {
      register.numbers.append(self.number)
    }
  }

  static let operations: Operations<ReducedRegister> = ["add": Add.self]

  var numbers: [Int] = []
  var notes: [String] = []
}

/// A build of the ``Register`` with an operation that needs its version.
struct NextRegister: ReplicatedState, NumberList {
  struct Add: ReplicatedOperation {
    var number: Int

    func apply(to register: inout NextRegister, in step: Step<NextRegister>) {
      register.numbers.append(self.number)
    }
  }

  struct Reverse: ReplicatedOperation {
    static let requiredVersion: Int = 2

    func apply(to register: inout NextRegister, in step: Step<NextRegister>) {
      register.numbers.reverse()
    }
  }

  static let version: Int = 2
  static let operations: Operations<NextRegister> = ["add": Add.self, "reverse": Reverse.self]

  var numbers: [Int] = []
  var notes: [String] = []

  static func adding(_ number: Int) -> AnyOperation<NextRegister> {
    AnyOperation(Add(number: number))
  }
}

/// A machine whose commands can wait or throw.
struct Worker: StateMachine, Codable, NumberList {
  enum CodingKeys: CodingKey { case numbers }

  var numbers: [Int] = []
  var work: @Sendable (Int) async throws -> Void = { _ in }

  static func adding(_ number: Int) -> Int { number }

  mutating func apply(_ number: Int, in context: ApplyContext) async throws {
    try await self.work(number)
    self.numbers.append(number)
  }
}

typealias RegisterServers = TestCluster<RaftServer<Register>>
typealias RegisterHosts = TestCluster<RaftHost<Register>>

extension RegisterServers {
  /// Runs a test on three servers that allow operators and have the number 1; the first leads.
  static func withOne(
    _ configure: @escaping @Sendable (NodeID, inout ServerOptions) -> Void = { _, _ in },
    alongside work: (@Sendable (Server) async throws -> Void)? = nil,
    body: @Sendable (Self) async throws -> Void
  ) async throws {
    try await self.run(
      Register(),
      configure: { id, options in
        options.allowsOperators = true
        configure(id, &options)
      }, alongside: work,
      body: { cluster in
        try await cluster[1].transferLeadership(to: 1)
        try await cluster.add(1, at: 1)
        try await cluster.advance(by: .seconds(1))
        try await body(cluster)
      })
  }

  func add(_ number: Int, at server: Int, note: String? = nil) async throws {
    try await self[server].write(Register.Add(number: number, note: note))
  }
}

extension RegisterHosts {
  /// Runs a test on hosts whose group "a" has the number 1.
  static func withOne(
    count: Int = 3, on servers: [NodeID] = [1, 2, 3],
    machine: @escaping @Sendable (HostedReplica) -> Register = { _ in Register() },
    prepare: (@Sendable (Server) -> Void)? = nil, body: @Sendable (Self) async throws -> Void
  ) async throws {
    try await self.runHosts(
      machine: machine, servers: count, configure: { $1.server.allowsOperators = true },
      prepare: prepare,
      body: { hosts in
        try await hosts[1].createGroup("a", on: servers)
        try await hosts[1].group("a").write(Register.Add(number: 1))
        try await hosts.advance(by: .seconds(1))
        try await body(hosts)
      })
  }
}
