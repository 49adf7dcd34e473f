import Raft
import RaftConcurrency
import RaftHTTP

/// Clients that repeat each command until it gets a response, and at times after that.
///
/// Each command takes effect once:
/// - A command that is applied finds its key absent. One that is applied again would not.
/// - All responses to it are the same.
///
/// Some take a lock in this way, which ends by itself, and show its version as a fencing token to a
/// resource. A token is greater than all that the resource had seen when the lock was asked for.
final class RetryingClients: Sendable {
  static let lock = "lock"
  private static let lockMilliseconds = 400

  private struct State {
    var findings: [String] = []
    var commands = 0
    var repetitions = 0
    var holds = 0
    /// The greatest token that the resource has seen.
    var token: UInt64 = 0
  }

  let client: ServerClient
  let ledger: Ledger
  let seed: UInt64
  /// A planted mistake: commands are repeated without their session.
  let forgetsSession: Bool
  private let state = Guarded(State())

  init(client: ServerClient, ledger: Ledger, seed: UInt64, forgetsSession: Bool) {
    self.client = client
    self.ledger = ledger
    self.seed = seed
    self.forgetsSession = forgetsSession
  }

  /// The violations.
  var findings: [String] { self.state.withLock { $0.findings } }
  /// What was done, by name.
  var counts: [(effect: String, count: Int)] {
    self.state.withLock { state in
      [
        ("commands with a session", state.commands), ("repetitions of these", state.repetitions),
        ("locks held", state.holds),
      ]
    }
  }

  /// Works until it is cancelled.
  func run() async {
    await withTaskGroup { group in
      for number in 0..<3 { group.addTask { await self.write(number) } }
      for number in 3..<6 { group.addTask { await self.takeLocks(number) } }
    }
  }

  private func write(_ number: Int) async {
    var session = Session(self, number)
    while !Task.isCancelled {
      let line = Ledger.Line(
        key: "once\(number)-\(session.count)", value: "\(session.random.next())")
      self.ledger.begin(line)
      if let response = await session.write(line.transaction) {
        if response.isMet != true { self.find("\(line.key) was written twice") }
        self.ledger.note(line, .done(response.version))
      }
      await session.rest()
    }
  }

  private func takeLocks(_ number: Int) async {
    var session = Session(self, number)
    while !Task.isCancelled {
      let seen = self.state.withLock { $0.token }
      let command = """
        {"Transaction":{"if":[{"key":"\(Self.lock)"}],"then":[{"Set":{"key":"\(Self.lock)",\
        "value":"\(number)-\(session.count)","ttl_ms":\(Self.lockMilliseconds)}}]}}
        """
      if let response = await session.write(command), response.isMet == true {
        let token = response.version
        if token <= seen { self.find("a lock has token \(token) after \(seen)") }
        self.state.withLock { state in
          state.token = max(state.token, token)
          state.holds += 1
        }
        // Some work too long, and lose the lock meanwhile; some are not heard of again.
        await session.rest()
        if session.random.next() % 3 > 0 {
          _ = await session.write(
            """
            {"Transaction":{"if":[{"key":"\(Self.lock)","version":\(token)}],\
            "then":[{"Delete":{"key":"\(Self.lock)"}}]}}
            """)
        }
      }
      await session.rest()
    }
  }

  /// Notes the violations; the first ones say enough.
  private func find(_ what: String) {
    self.state.withLock { if $0.findings.count < 5 { $0.findings.append(what) } }
  }

  // MARK: Sessions

  /// The session of one client, which has one command under way.
  private struct Session {
    let owner: RetryingClients
    var random: SeededGenerator
    var session: UInt64?
    var count = 0

    init(_ owner: RetryingClients, _ number: Int) {
      self.owner = owner
      self.random = SeededGenerator(seed: owner.seed &* 139 &+ UInt64(number))
    }

    /// Writes a command once; returns `nil` if that cannot be known.
    mutating func write(_ command: String) async -> ServerClient.MapResponse? {
      self.count += 1
      if self.session == nil {
        self.session = await self.repeat(#"{"OpenSession":{}}"#)?.session
      }
      guard let session = self.session else { return nil }
      let placed = """
        {"Once":{"session":\(session),"serial":\(self.count),"settled":\(self.count),\
        "command":\(command)}}
        """
      let text = self.owner.forgetsSession ? command : placed
      guard let response = await self.repeat(text) else { return nil }
      if let rejection = response.rejection {
        // Where the clocks of servers jump, its time may be over.
        self.session = nil
        if rejection != "unknownSession" { self.owner.find("a session is rejected: \(rejection)") }
        return nil
      }
      self.owner.state.withLock { $0.commands += 1 }
      if self.random.next() % 4 == 0, let again = await self.repeat(text), again.rejection == nil {
        self.owner.state.withLock { $0.repetitions += 1 }
        if again != response {
          self.owner.find("a command got the response \(response), and then \(again)")
        }
      }
      return response
    }

    /// Sends a command until it gets a response, or the client is cancelled.
    private mutating func `repeat`(_ command: String) async -> ServerClient.MapResponse? {
      while !Task.isCancelled {
        let client = self.owner.client
        let address = self.random.next() % 8 == 0 ? client.anybody : client.writer
        if case .done(let response) = await client.perform(command, at: address) { return response }
        self.owner.state.withLock { $0.repetitions += 1 }
        await self.rest()
      }
      return nil
    }

    mutating func rest() async {
      let time = Duration.milliseconds(self.random.next() % 40)
      try? await ContinuousClock().sleep(for: time)
    }
  }
}
