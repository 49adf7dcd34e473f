import Raft
import RaftCommandLine
import RaftSockets

/// Clients of a cluster, all on one event loop: each sends a request, waits for its response,
/// and sends the next.
///
/// They share the machine with the servers, so a request costs little more than the two system calls
/// that it needs: its bytes are made ahead, and a response is only looked at.
final class ClientLoad {
  /// What the clients do.
  struct Plan: Sendable {
    let system: ServerSystem
    /// The clients are spread over these.
    let servers: [SocketAddress]
    /// How the connections are encrypted; `nil` for plain ones.
    let security: ConnectionSecurity?
    let clients: Int
    /// One for each client, or none.
    let sessions: [UInt64]
    let valueBytes: Int
    let keys: Int
    /// How many of a hundred requests are reads.
    let reads: Int
    /// Whether each key is written once, in order, and that is all; else keys are drawn until the
    /// time is over.
    let isFilling: Bool
    let limit: Duration
    /// The longest pause of a client after a response, in milliseconds.
    var pause = 0
  }

  /// What became of it.
  struct Outcome: Sendable {
    /// Requests that succeeded.
    var operations = 0
    /// Requests that a busy server rejected.
    var rejections = 0
    /// All others, and connections that broke.
    var errors = 0
    var latencies = LatencyHistogram()
    var nanoseconds: UInt64 = 0
    /// The processor time of the clients' thread.
    var processorTime: UInt64 = 0

    var operationsPerSecond: Double { Double(self.operations) / Double(self.nanoseconds) * 1e9 }
  }

  typealias Completion = (Result<Outcome, Failure>) -> Void

  let plan: Plan
  let view: ResponseView
  private let loop: EventLoop
  private var read: RequestBytes
  private var generator = SeededGenerator(seed: .random(in: 0 ... .max))
  private var nextKey = 0
  private var clients: [LoadClient] = []
  private var outcome = Outcome()
  private var completion: Completion?
  private var isCancelled = false
  private var timer: TimerID?

  private init(_ plan: Plan, on loop: EventLoop) {
    self.plan = plan
    self.loop = loop
    self.view = ResponseView(success: plan.system.success)
    self.read = .read(from: plan.servers[0], of: plan.system)
  }

  /// Does what is planned; ends before if the task is cancelled.
  static func run(_ plan: Plan, on loop: EventLoop) async throws(Failure) -> Outcome {
    let load = LoopConfined(ClientLoad(plan, on: loop), to: loop)
    let result = await withTaskCancellationHandler {
      await withCheckedContinuation { (continuation: CheckedContinuation<_, Never>) in
        _ = loop.post { load.onLoop.start { continuation.resume(returning: $0) } }
      }
    } onCancel: {
      loop.post { load.onLoop.cancel() }
    }
    return try result.get()
  }

  // MARK: Beginning and end

  private func start(_ completion: @escaping Completion) {
    self.completion = completion
    guard !self.isCancelled else { return self.cancel() }
    for number in 0..<self.plan.clients {
      let server = self.plan.servers[number % self.plan.servers.count]
      ConnectOperation(to: server, on: self.loop, within: .seconds(10)) { result in
        switch result {
        case .success(let connection): self.connected(connection, to: server)
        case .failure(let error):
          self.finish(.failure(Failure(.failed, "no connection to \(server): \(error)")))
        }
      }
    }
  }

  private func connected(_ connection: Connection, to server: SocketAddress) {
    guard self.completion != nil else { return connection.close() }
    let index = self.clients.count
    let write = RequestBytes.write(
      self.plan.valueBytes, to: server, of: self.plan.system,
      session: self.plan.sessions.isEmpty ? nil : self.plan.sessions[index])
    let client = LoadClient(connection, writing: write, of: self)
    connection.handler = client
    if let channel = self.plan.security?.connect(to: server, member: nil) {
      connection.secure(with: channel)
    }
    self.clients.append(client)
    if self.clients.count == self.plan.clients { self.beginWhenReady() }
  }

  /// Begins when all connections are ready, those with TLS after their handshakes.
  private func beginWhenReady() {
    guard self.completion != nil else { return }
    guard self.clients.allSatisfy(\.connection.isReady) else {
      _ = self.loop.schedule(after: .milliseconds(5)) { self.beginWhenReady() }
      return
    }
    let now = ProcessFigures.monotonic()
    self.outcome.nanoseconds = now
    self.outcome.processorTime = ProcessFigures.threadTime()
    self.timer = self.loop.schedule(after: self.plan.limit) { self.finish() }
    for client in self.clients { self.proceed(client, at: now) }
  }

  /// May come before the start.
  private func cancel() {
    self.isCancelled = true
    self.finish(.failure(Failure(.interrupted, "interrupted")))
  }

  private func finish() {
    self.outcome.nanoseconds = ProcessFigures.monotonic() - self.outcome.nanoseconds
    self.outcome.processorTime = ProcessFigures.threadTime() - self.outcome.processorTime
    self.finish(.success(self.outcome))
  }

  private func finish(_ result: Result<Outcome, Failure>) {
    guard let completion = self.completion else { return }
    self.completion = nil
    if let timer = self.timer { self.loop.cancel(timer) }
    for client in self.clients { client.connection.close() }
    self.clients = []
    completion(result)
  }

  // MARK: One client

  /// Sends the client's next request, if there is one.
  private func proceed(_ client: LoadClient, at now: UInt64) {
    client.sent = now
    client.isReading =
      self.plan.reads > 0 && !self.plan.isFilling
      && Int.random(in: 0..<100, using: &self.generator) < self.plan.reads
    let key: Int
    if self.plan.isFilling {
      guard self.nextKey < self.plan.keys else {
        let outcome = self.outcome
        if outcome.operations + outcome.rejections + outcome.errors >= self.plan.keys {
          self.finish()
        }
        return
      }
      key = self.nextKey
      self.nextKey += 1
    } else {
      key = Int.random(in: 0..<self.plan.keys, using: &self.generator)
    }
    if client.isReading {
      self.read.setKey(key)
      client.connection.write(self.read.bytes)
    } else {
      client.write.setKey(key)
      client.write.setSerial(client.writeCount)
      client.writeCount += 1
      client.connection.write(client.write.bytes)
    }
  }

  /// The client has received its response.
  func responded(_ client: LoadClient, _ verdict: ResponseView.Verdict) {
    guard self.completion != nil else { return }
    let now = ProcessFigures.monotonic()
    switch verdict {
    case .good:
      self.outcome.operations += 1
      self.outcome.latencies.add(now - client.sent)
    case .rejected: self.outcome.rejections += 1
    case .bad, .unfinished: self.outcome.errors += 1
    }
    guard self.plan.pause > 0 else { return self.proceed(client, at: now) }
    let pause = Int.random(in: 0...self.plan.pause * 1000, using: &self.generator)
    _ = self.loop.schedule(after: .microseconds(pause)) {
      guard self.clients.contains(where: { $0 === client }) else { return }
      self.proceed(client, at: ProcessFigures.monotonic())
    }
  }

  /// The client's connection is gone, and it with it.
  func lost(_ client: LoadClient) {
    guard self.completion != nil else { return }
    self.outcome.errors += 1
    self.clients.removeAll { $0 === client }
    if self.clients.isEmpty { self.finish() }
  }
}
