import Raft
import RaftConcurrency
import RaftSessions

extension CoordinationClient {
  /// Runs the body while it holds a permit of the name, and returns the body's result.
  ///
  /// The lease is renewed while the body runs. If that fails for nine tenths of the lease, counted
  /// on this computer's monotonic clock from before the last successful request was sent, the body
  /// is cancelled. So the body must respond to cancellation, and must give the fencing token to
  /// whatever it changes outside, which rejects a token that is smaller than one it has seen.
  ///
  /// - Parameters:
  ///   - name: The lock or semaphore.
  ///   - owner: What others see as the holder.
  ///   - permits: How many may hold the name at once.
  ///   - lease: After how long a holder that does not renew loses the name.
  ///   - limit: How long to wait for the name; with `.zero` it is taken only if it is free now.
  ///   - body: The work; it gets the fencing token.
  /// - Throws: The body's error; ``CoordinationError``; `CancellationError` if the task is cancelled while
  ///   it waits for the name. A body that ends after its lease, as in a suspended process, always
  ///   leads to ``CoordinationError/leaseLost``.
  public func withLock<Value: Sendable>(
    _ name: String, by owner: String = "", permits: Int = 1, lease: Duration = .seconds(15),
    within limit: Duration = .seconds(60),
    _ body: @escaping @Sendable (_ token: UInt64) async throws -> Value
  ) async throws -> Value {
    let isQueued = limit > .zero
    let request = Coordination.Acquisition(
      name, by: owner, permits: permits, lease: lease, isQueued: isQueued)
    let hold = try await self.acquire(
      request, within: isQueued ? limit : lease, waitingLease: min(lease, .seconds(15)))
    guard let value = try await self.run(body, under: hold) else {
      throw CoordinationError.leaseLost
    }
    return value
  }

  /// Runs the body each time this client is elected for a job, until the task is cancelled.
  ///
  /// At most one candidate leads at any time of the log. The body is cancelled as that of
  /// ``withLock(_:by:permits:lease:within:_:)``, and runs again when this client is elected again. It
  /// cannot return: it runs until it is cancelled or throws.
  ///
  /// - Throws: The body's own error; ``CoordinationError/refused(_:)``.
  public func lead(
    _ job: String, by owner: String = "", lease: Duration = .seconds(15),
    _ body: @escaping @Sendable (_ token: UInt64) async throws -> Never
  ) async throws {
    try await self.takeTurns(at: job, by: owner, lease: lease) { token in try await body(token) }
  }

  /// Runs the body as ``lead(_:by:lease:_:)`` does, but lets it return.
  ///
  /// A body that returns gives the job to the next candidate, and this client is a candidate again.
  package func takeTurns(
    at job: String, by owner: String, lease: Duration,
    _ body: @escaping @Sendable (_ token: UInt64) async throws -> Void
  ) async throws {
    let request = Coordination.Acquisition(job, by: owner, lease: lease)
    while !Task.isCancelled {
      let hold: Hold?
      do {
        // Candidates wait for ever, perhaps in thousands of groups, so they must write seldom.
        hold = try await self.acquire(request, within: .seconds(3600), waitingLease: lease)
      } catch CoordinationError.refused(let rejection) {
        throw CoordinationError.refused(rejection)
      } catch {
        hold = nil
      }
      do {
        if let hold { _ = try await self.run(body, under: hold) }
      } catch {
        // The error of a cancelled body is only a consequence of that.
        guard Task.isCancelled else { throw error }
      }
      // A body that returns at once does not fill the log.
      await self.clock.sleep(for: self.pause)
    }
  }

  // MARK: Claims

  /// A claim that holds a permit.
  private struct Hold: Sendable {
    let request: Coordination.Acquisition
    let claim: UInt64
    let token: UInt64
    /// When the request for the lease was sent.
    let sent: Instant

    /// When the work must have ended unless the lease is renewed.
    var end: Instant { CoordinationClient.end(of: self.request.lease, from: self.sent) }

    var renewal: Coordination.Command {
      .renew(name: self.request.name, claim: self.claim, lease: self.request.lease)
    }
  }

  /// When the work must end if a request for this lease was sent at this time.
  ///
  /// The last tenth is for clocks that run at different speeds, and for the work's end.
  private static func end(
    of lease: Duration, from sent: Instant
  ) -> Instant {
    sent + lease / 10 * 9
  }

  /// Claims a name, and waits until the claim holds.
  ///
  /// - Parameter waitingLease: What it asks for meanwhile, since a waiter that has crashed still gets the lock.
  private func acquire(
    _ request: Coordination.Acquisition, within limit: Duration, waitingLease: Duration
  ) async throws -> Hold {
    let end = self.clock.now() + limit
    var (claim, lease): (UInt64?, Duration) = (nil, request.lease)
    do {
      while true {
        try Task.checkCancellation()
        let sent = self.clock.now()
        guard sent < end else { throw CoordinationError.notHeld }
        let response =
          if let claim {
            try await self.write(
              .renew(name: request.name, claim: claim, lease: lease), end - sent)
          } else {
            try await self.claim(request, within: end - sent)
          }
        switch response {
        case .holds where lease < request.lease: lease = request.lease
        case .holds(let number, let token):
          claim = number
          let hold = Hold(request: request, claim: number, token: token, sent: sent)
          // If the lease ended before the response came, the request is repeated.
          if self.clock.now() < hold.end { return hold }
        case .waits(let number):
          claim = number
          // Only a command ends the lease of a holder that has crashed, which may be a short one.
          let renewal = sent + waitingLease / 3
          let holds = try await self.wait(
            for: number, toHold: request.name, until: min(end, renewal))
          lease = holds ? request.lease : waitingLease
        case .lost: (claim, lease) = (nil, request.lease)
        case .refused(.held): throw CoordinationError.notHeld
        case .refused(let rejection): throw CoordinationError.refused(rejection)
        case .released, .committed, .conflict: throw CoordinationError.wrongAnswer
        }
      }
    } catch {
      if let claim {
        await self.release(
          claim, of: request, waitingAtMost: max(end - self.clock.now(), .milliseconds(500)))
      }
      guard !Task.isCancelled else { throw CancellationError() }
      throw (error as? SessionError).map { CoordinationError.unanswered($0) } ?? error
    }
  }

  /// Asks for a claim; at a replica, one that comes shortly after the caller has left is released.
  private func claim(_ request: Coordination.Acquisition, within limit: Duration) async throws
    -> Coordination.Response
  {
    guard self.replica != nil else { return try await self.write(.acquire(request), limit) }
    let outcome = Promise<Result<Coordination.Response, any Error>>()
    let done = Promise<Void>()
    let task = Task(executorPreference: self.clock.taskExecutor) {
      defer { done.fulfill(()) }
      do {
        let response = try await self.write(.acquire(request), max(limit, .seconds(5)))
        outcome.fulfill(.success(response))
        guard case .failure? = outcome.current else { return }
        switch response {
        case .holds(let claim, _), .waits(let claim): await self.release(claim, of: request)
        default: break
        }
      } catch {
        outcome.fulfill(.failure(error))
      }
    }
    _ = await limit < .seconds(5) ? outcome.value(within: limit, on: self.clock) : outcome.value()
    outcome.fulfill(
      .failure(SessionError.outcomeUnknown("timeout: no leader has granted the claim")))
    if Task.isCancelled {
      // A server that stops takes the release only while its callers are here.
      await self.wait(for: done, within: .seconds(1))
      task.cancel()
    }
    return try await outcome.wait().get()
  }

  /// Waits also in a cancelled task.
  private func wait(for done: Promise<Void>, within limit: Duration) async {
    await Task(executorPreference: self.clock.taskExecutor) {
      _ = await done.value(within: limit, on: self.clock)
    }.value
  }

  /// Waits until a server says that the claim holds, or until it is time to renew it; returns which.
  private func wait(
    for claim: UInt64, toHold name: String, until end: Instant
  ) async throws -> Bool {
    let signals = self.replica?.signals
    defer { signals?.forget(claim) }
    while self.clock.now() < end {
      let grant = signals?.nextGrant(to: claim)
      if grant == nil { await self.clock.sleep(until: min(self.clock.now() + self.pause, end)) }
      try Task.checkCancellation()
      // If no server responds, the next renewal finds out. It also ends the lease of a dead holder.
      let holders = await self.clock.result(before: end) {
        (try? await self.holders(of: name)) ?? []
      }
      if holders?.contains(where: { $0.claim == claim }) == true { return true }
      _ = await grant?.race { await self.clock.sleep(until: end) }
    }
    return false
  }

  /// Ends a claim, also in a cancelled task; but not at any cost, since the lease ends by itself.
  private func release(
    _ claim: UInt64, of request: Coordination.Acquisition, waitingAtMost wait: Duration? = nil
  ) async {
    // It may have to wait behind many other writes of the session.
    let isBrief = Task.isCancelled && self.replica == nil
    let limit = max(.seconds(1), isBrief ? .zero : min(request.lease / 3, .seconds(5)))
    let done = Promise<Void>()
    Task(executorPreference: self.clock.taskExecutor) {
      _ = try? await self.write(.release(name: request.name, claim: claim), limit)
      done.fulfill(())
    }
    guard !isBrief, let wait = Task.isCancelled ? .seconds(1) : wait else {
      return await done.wait()
    }
    await self.wait(for: done, within: wait)
  }

  // MARK: Work

  private enum End<Value: Sendable>: Sendable {
    case returned(Value)
    case lost
    /// A task that watches over the lease is cancelled.
    case cancelled
  }

  /// Runs the body and renews its lease; returns `nil` if that was lost.
  private func run<Value: Sendable>(
    _ body: @escaping @Sendable (UInt64) async throws -> Value, under hold: Hold
  ) async throws -> Value? {
    let (end, executor) = (Guarded(hold.end), self.clock.taskExecutor)
    let loss = Interruption()
    @Sendable func lose() -> End<Value> {
      loss.interrupt()
      return .lost
    }
    let result: Result<Value?, any Error>
    do {
      let value = try await withThrowingTaskGroup(of: End<Value>.self) { group in
        // Only the body runs on the caller's executor, which it may keep busy.
        group.addTask {
          // After a suspension, the body may run before the task that watches the lease.
          func isHeld() -> Bool { !loss.hasHappened && self.clock.now() < end.withLock { $0 } }
          // It may have waited long for a thread.
          guard isHeld() else { return .lost }
          do {
            let value = try await loss.run { try await body(hold.token) }
            return isHeld() ? .returned(value) : .lost
          } catch {
            guard isHeld() || Task.isCancelled && !loss.hasHappened else { return .lost }
            throw error
          }
        }
        group.addTask(executorPreference: executor) {
          await self.renew(hold, movingTo: end) ? .cancelled : lose()
        }
        group.addTask(executorPreference: executor) { await self.reach(end) ? lose() : .cancelled }
        if self.extend != nil {
          group.addTask(executorPreference: executor) {
            await self.extend(hold, movingTo: end)
            return .cancelled
          }
        }
        // The group waits for the body and a request under way.
        defer { group.cancelAll() }
        for try await end in group {
          switch end {
          case .returned(let value): return Value?.some(value)
          case .lost: return nil
          case .cancelled: continue
          }
        }
        return nil
      }
      result = .success(value)
    } catch {
      result = .failure(error)
    }
    await self.release(hold.claim, of: hold.request)
    return try result.get()
  }

  /// Renews the lease until the task is cancelled; returns `false` if the lease is lost.
  ///
  /// A lease counts from when its request was sent, and so does the interval until the next
  /// renewal. Counted from a slow response, that interval could outlast the lease.
  private func renew(_ hold: Hold, movingTo end: Guarded<Instant>) async -> Bool {
    let interval: Duration = hold.request.lease / 3
    var due: Instant = hold.sent + interval
    while true {
      await self.clock.sleep(until: due)
      guard !Task.isCancelled else { return true }
      let sent = self.clock.now()
      let left = end.withLock { $0 } - sent
      switch try? await self.write(hold.renewal, left) {
      case .holds:
        end.withLock { $0 = max($0, Self.end(of: hold.request.lease, from: sent)) }
        due = sent + interval
      case .lost: return false
      default: due = self.clock.now() + min(interval, self.pause)
      }
    }
  }

  /// Extends the lease whenever a renewal is late, until the task is cancelled.
  private func extend(_ hold: Hold, movingTo end: Guarded<Instant>) async {
    let (name, lease) = (hold.request.name, hold.request.lease)
    while !Task.isCancelled {
      let sent = self.clock.now()
      let left = end.withLock { $0 } - sent
      if left <= lease / 2, await self.extend?(name, hold.claim, lease, lease / 6) == true {
        let now = self.clock.now()
        end.withLock { if now < $0 { $0 = max($0, Self.end(of: lease, from: sent)) } }
      }
      await self.clock.sleep(for: max(left - lease / 2, min(self.pause, lease / 10)))
    }
  }

  /// Waits until the end has come; returns `false` if the task is cancelled before.
  private func reach(_ end: Guarded<Instant>) async -> Bool {
    while case let end = end.withLock({ $0 }), self.clock.now() < end {
      await self.clock.sleep(until: end)
      guard !Task.isCancelled else { return false }
    }
    return true
  }
}
