import RaftConcurrency

/// Bounds the memory and the threads that requests of clients take.
final class Workload: Sendable {
  /// An amount that concurrent requests share.
  final class Budget: Sendable {
    private let left: Guarded<Int>

    init(_ amount: Int) { self.left = Guarded(amount) }

    /// Runs the body while it holds the amount; `nil` if that does not become free in time.
    func use<Value>(_ amount: Int, within limit: Duration, _ body: () async -> Value) async
      -> Value?
    {
      let deadline = SteadyClock.now + limit
      while !self.take(amount) {
        guard SteadyClock.now < deadline, !Task.isCancelled else { return nil }
        try? await ContinuousClock().sleep(for: FleetAPI.queryPause)
      }
      defer { self.left.withLock { $0 += amount } }
      return await body()
    }

    private func take(_ amount: Int) -> Bool {
      self.left.withLock { left in
        guard left >= amount else { return false }
        left -= amount
        return true
      }
    }
  }

  /// The bytes of all bodies at the port.
  ///
  /// Long requests with readings get a third, and short ones a
  /// sixth, which leaves room for replication.
  static let bodyBytes = 96 << 20
  /// The longest request that does not wait behind long ones, in bytes.
  static let shortBytes = 512 << 10

  /// Parsing has its own threads: on the cooperative pool it would delay the renewal of ownership.
  let short: (bytes: Budget, parser: WorkerThread)
  let long: (bytes: Budget, parser: WorkerThread)
  /// Devices in lists for clients, and in those for other servers, which the former wait for.
  let listed = Budget(2 * DeviceList.limitMax)
  let listedForPeers = Budget(2 * DeviceList.limitMax)

  init() throws(ThreadCreationError) {
    self.short = (Budget(Self.bodyBytes / 6), try WorkerThread(named: "fleet-short"))
    self.long = (Budget(Self.bodyBytes / 3), try WorkerThread(named: "fleet-long"))
  }
}

extension WorkerThread {
  /// Runs the body on the thread; `nil` if that is stopped, or the task was cancelled and has waited
  /// for a second.
  ///
  /// A client that only finished sending cancels its task, too.
  func result<Value: Sendable>(of body: @escaping @Sendable () -> Value) async -> Value? {
    let deadline = Guarded<Duration?>(nil)
    return await withTaskCancellationHandler {
      await withCheckedContinuation { continuation in
        let isAccepted = self.submit {
          let isWanted = deadline.withLock { $0 }.map { SteadyClock.now < $0 } ?? true
          continuation.resume(returning: isWanted ? body() : nil)
        }
        if !isAccepted { continuation.resume(returning: nil) }
      }
    } onCancel: {
      deadline.withLock { $0 = SteadyClock.now + .seconds(1) }
    }
  }
}
