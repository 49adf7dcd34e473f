import RaftCommandLine

/// What `raft-bench in-process` measures.
struct InProcessOptions: Sendable {
  /// Where the tasks of nodes and clients run.
  enum Executor: String, CaseIterable, Sendable {
    /// The toolchain's pool.
    case stock
    /// The thread of an event loop, which all of them prefer.
    case loop
    /// One thread for all tasks of the process, by the toolchain's experimental interface: for counts
    /// of instructions, since nothing depends on when threads come.
    case single

    /// Those that every program can have.
    static let compared: [Self] = [.loop, .stock]
  }

  var members = 3
  var clients = 256
  var operations = 1_000_000
  var batch = 1
  var payloadBytes = 0
  var killsLeader = false
  /// Whether nothing of the log is ever purged.
  var keepsLog = false
  /// The delay of messages to and from the last node, in milliseconds.
  var delay = 0
  /// Whether a learner joins when a third of the commands is written.
  var hasJoiner = false
  /// For how many equal parts of the commands there are figures of their own.
  var parts = 1
  /// How many steps each node's flight recorder keeps; `nil` for the usual number.
  var flightRecords: Int?
  /// How many times slower than the system's clock those of the nodes are.
  var clockDivisor = 1
  /// How many calls the echo takes at the most.
  var echoCalls = 1_000_000
  var executor = Executor.stock
  var format = OutputFormat.text
  /// Whether the whole table is measured, in processes of their own.
  var sweeps = false
  /// How often each row of the table is measured.
  var rounds = 5
  /// Where the plot of the table goes.
  var plot: String?

  init() {}

  init(_ arguments: Arguments) throws(UsageError) {
    self.members = try arguments.magnitude("members", in: 1...9) ?? self.members
    self.clients = try arguments.magnitude("clients", in: 1...1_000_000) ?? self.clients
    self.operations =
      try arguments.magnitude("operations", in: 1...10_000_000_000) ?? self.operations
    self.batch = try arguments.magnitude("batch", in: 1...100_000) ?? self.batch
    self.payloadBytes =
      try arguments.magnitude("payload-bytes", in: 0...(8 << 20)) ?? self.payloadBytes
    self.delay = try arguments.magnitude("slow-follower", in: 0...100) ?? self.delay
    self.parts = try arguments.magnitude("parts", in: 1...1000) ?? self.parts
    self.echoCalls = try arguments.magnitude("echo", in: 0...1_000_000_000) ?? self.echoCalls
    self.flightRecords = try arguments.magnitude("flight-records", in: 0...1_048_576)
    self.clockDivisor =
      try arguments.magnitude("slow-clock", in: 1...1_000_000) ?? self.clockDivisor
    self.rounds = try arguments.magnitude("rounds", in: 1...1000) ?? self.rounds
    self.format = try arguments.choice("format") ?? .text
    self.executor = try arguments.choice("executor") ?? .stock
    self.plot = arguments.value("plot")
    self.killsLeader = arguments.has("kill-leader")
    self.keepsLog = arguments.has("keep-log")
    self.hasJoiner = arguments.has("join")
    self.sweeps = arguments.has("sweep")
    guard self.members > 1 || !self.killsLeader else {
      throw UsageError("--kill-leader needs at least three --members: nobody else could lead")
    }
    guard self.members > 1 || self.delay == 0 else {
      throw UsageError("--slow-follower needs at least two --members: nobody follows")
    }
    guard !self.killsLeader || !self.hasJoiner else {
      throw UsageError("--join and --kill-leader are measured one at a time")
    }
  }

  /// The words that make another process measure the same, but for the format.
  var arguments: [String] {
    [
      "in-process", "--members", "\(self.members)", "--clients", "\(self.clients)",
      "--operations", "\(self.operations)", "--batch", "\(self.batch)",
      "--payload-bytes", "\(self.payloadBytes)", "--executor", self.executor.rawValue,
      "--slow-follower", "\(self.delay)", "--parts", "\(self.parts)",
      "--echo", "\(self.echoCalls)", "--slow-clock", "\(self.clockDivisor)", "--format", "json",
    ] + (self.killsLeader ? ["--kill-leader"] : []) + (self.keepsLog ? ["--keep-log"] : [])
      + (self.hasJoiner ? ["--join"] : [])
      + (self.flightRecords.map { ["--flight-records", "\($0)"] } ?? [])
  }
}
