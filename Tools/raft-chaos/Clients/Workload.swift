import Raft
import RaftCommandLine
import RaftConcurrency
import RaftHTTP

/// Clients that read and write during the faults, and record every request and outcome.
struct Workload: Sendable {
  /// How many clients work on registers, and how many write keys of their own.
  var registerClients = 6
  var ledgerClients = 3
  /// How many registers there are at a time; after a while, others take their place, so that no
  /// history of one register grows without bound.
  var registers = 4
  var registerLifetime: Duration = .seconds(3)
  /// How long a client rests between two calls, at most.
  var restMax = 12
  /// A planted mistake: reads at any server take what it has.
  var readsAreStale = false
  var usesTransactions = true

  let client: ServerClient
  let history: HistoryLog
  let ledger: Ledger
  let seed: UInt64

  init(client: ServerClient, history: HistoryLog, ledger: Ledger, seed: UInt64) {
    self.client = client
    self.history = history
    self.ledger = ledger
    self.seed = seed
    // A write at a server without a leader waits for seconds.
    if client.writesAnywhere { self.ledgerClients = 8 }
  }

  /// Works until it is cancelled.
  func run() async {
    await withTaskGroup { group in
      for number in 0..<self.registerClients {
        group.addTask { await self.workOnRegisters(number) }
      }
      for number in 0..<self.ledgerClients {
        group.addTask { await self.fillLedger(number) }
      }
    }
  }

  private func workOnRegisters(_ number: Int) async {
    var random = SeededGenerator(seed: self.seed &* 131 &+ UInt64(number))
    let start = ContinuousClock.now
    var lastVersions: [Int: UInt64] = [:]
    while !Task.isCancelled {
      let run = Int(start.duration(to: .now) / self.registerLifetime)
      let key = run * self.registers + Int.random(in: 0..<self.registers, using: &random)
      let isAstray = Int.random(in: 0..<8, using: &random) == 0
      let address = isAstray ? self.client.anybody : self.client.likelyLeader
      let writer = self.client.writesAnywhere ? self.client.anybody : address
      switch Int.random(in: 0..<10, using: &random) {
      case 0..<4:
        await self.history.set(key, byClient: number, with: self.client, at: writer)
      case 4:
        guard let version = lastVersions[key] else { continue }
        await self.history.compareAndSet(
          key, expecting: version, byClient: number, with: self.client, at: writer)
      default:
        let isElsewhere = Int.random(in: 0..<3, using: &random) == 0
        let reading: ServerClient.ReadMode =
          isElsewhere
          ? self.readsAreStale ? .local : .follower
          : Bool.random(using: &random) ? .lease : .linearizable
        let index = isElsewhere ? self.client.anybody : address
        let outcome = await self.history.read(
          key, reading, byClient: number, with: self.client, at: index)
        if case .done(let found?) = outcome { lastVersions[key] = found.version }
      }
      await self.rest(&random)
    }
  }

  private func fillLedger(_ number: Int) async {
    var random = SeededGenerator(seed: self.seed &* 137 &+ UInt64(number))
    var count = 0
    while !Task.isCancelled {
      let line = Ledger.Line(
        key: "w\(number)-\(count)", value: "\(UInt64.random(in: .min ... .max, using: &random))")
      count += 1
      self.ledger.begin(line)
      // A plain write that is applied twice shows in its version, but only if it is acknowledged.
      let outcome =
        await self.client.writesAnywhere && self.usesTransactions && count % 2 == 0
        ? self.client.perform(line.transaction, at: self.client.writer).map(\.version)
        : self.client.set(line.key, line.value, at: self.client.writer)
      self.ledger.note(line, outcome)
      await self.rest(&random)
    }
  }

  private func rest(_ random: inout SeededGenerator) async {
    let time = Duration.milliseconds(Int.random(in: 0...self.restMax, using: &random))
    try? await ContinuousClock().sleep(for: time)
  }
}
