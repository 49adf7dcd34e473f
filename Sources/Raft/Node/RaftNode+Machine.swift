import RaftConcurrency
import Synchronization

extension RaftNode {
  /// Calls the body with the machine, between two applied commands, and returns the body's result.
  ///
  /// The body should be quick, since no command is applied meanwhile. It runs on the calling thread
  /// if the machine is idle, else on the machine's worker.
  ///
  /// The state may be old. Unlike a local read, this call also gives out a state that a problem of
  /// the replica withholds from the application.
  ///
  /// - Throws: ``ReadError/stopped(_:)`` if the node does not run, ``ReadError/witness`` if it is a
  ///   witness and has no state, ``ReadError/noQuorum(heard:)`` if peers must repair it first.
  package func inspect<Value: Sendable>(
    _ body: @escaping @Sendable (Machine) -> Value
  ) async throws(ReadError) -> Value {
    await self.yieldAfterManyReads()
    let box = self.box
    if self.configuration.role == .replica, self.core.worker.enterForReading() {
      defer { self.core.worker.leave() }
      return body(box.machine)
    }
    return try await self.lend { (resume: @escaping @Sendable (Value?) -> Void) in
      MachineWorker.MachineAccess(lend: { resume(body(box.machine)) }, reject: { resume(nil) })
    }
  }

  /// Lets other tasks have the thread once in 16 calls.
  ///
  /// A read of an idle machine does not suspend, so a loop of reads would keep its thread for good. Yielding at each
  /// read would cost more than the read.
  package func yieldAfterManyReads() async {
    guard self.core.readCount.wrappingAdd(1, ordering: .relaxed).newValue % 16 == 0 else { return }
    await Task.yield()
  }

  /// Reads the machine of a replica; `nil`, without a call of the body, if it stays busy for so long.
  ///
  /// - Parameter name: The name under which the body is measured; `nil` if it is not, or measures itself.
  package func read<Value: Sendable>(
    waitingAtMost limit: Duration, named name: CallName? = nil,
    _ body: @escaping @Sendable (Machine) -> Value
  ) async throws(ReadError) -> Value? {
    let box = self.box
    let meter: CallMeter? = name == nil ? nil : self.callMeter
    if self.core.worker.enterForReading() {
      defer { self.core.worker.leave() }
      return meter.measure(name) { body(box.machine) }
    }
    guard !self.isRepairingAtStart else { throw .noQuorum(heard: []) }
    // Whoever takes the body decides whether it runs.
    let waiting = GuardedClosure(Optional(body))
    let result = Promise<Value?>()
    let loan = MachineWorker.MachineAccess(
      lend: {
        guard let body = waiting.replace(with: nil) else { return }
        result.fulfill(meter.measure(name) { body(box.machine) })
      },
      reject: { result.fulfill(nil) })
    if !self.core.worker.add(.lend(loan)) { loan.reject() }
    _ = await result.value(within: limit, on: self.core.clock)
    guard result.current != nil || waiting.replace(with: nil) == nil else { return nil }
    if let value = await result.wait() { return value }
    throw try await self.reasonForRejection()
  }

  /// Calls the body with the machine, which it may change, and returns the body's result.
  ///
  /// No command is applied until the body returns, however long it takes. The body must not wait
  /// for a write or a read of this node, because these wait for the body.
  ///
  /// Change only what belongs to this server, such as a cache, statistics or an open file. The
  /// state that commands change must not be changed here, or the replicas would differ forever.
  ///
  /// - Throws: ``ReadError/stopped(_:)`` if the node does not run, ``ReadError/witness`` if it is a
  ///   witness and has no state, ``ReadError/noQuorum(heard:)`` if peers must repair it first. The
  ///   body did not run then.
  public func withStateMachine<Value: Sendable>(
    _ body: @escaping @Sendable (inout Machine) async -> Value
  ) async throws(ReadError) -> Value {
    let box = self.box
    return try await self.lend { (resume: @escaping @Sendable (Value?) -> Void) in
      MachineWorker.MachineAccess(
        lend: {
          box.actions?.undo = nil
          resume(await body(&box.machine))
        }, reject: { resume(nil) })
    }
  }

  private func lend<Value: Sendable>(
    _ loan: (@escaping @Sendable (Value?) -> Void) -> MachineWorker.MachineAccess
  ) async throws(ReadError) -> Value {
    guard self.configuration.role == .replica else { throw .witness }
    guard !self.isRepairingAtStart else { throw .noQuorum(heard: []) }
    let value = await withUnsafeContinuation {
      (continuation: UnsafeContinuation<Value?, Never>) in
      let loan = loan { continuation.resume(returning: $0) }
      if !self.core.worker.add(.lend(loan)) { loan.reject() }
    }
    if let value { return value }
    throw try await self.reasonForRejection()
  }

  private func reasonForRejection() async throws(ReadError) -> ReadError {
    // The core publishes the worker's reason in its next turn.
    let metrics = try await withUnsafeContinuation { self.core.send(StateRequest(reply: $0)) }.get()
    return .stopped(metrics.pause?.failure ?? metrics.failure ?? .shutdown)
  }

  /// The newest complete snapshot in this node's store; `nil` if there is none.
  ///
  /// It stays readable while the returned object exists. If it is a mark, the
  /// ``DurableStateMachine`` is frozen at its current position instead, and read once.
  ///
  /// - Throws: ``StorageError`` of the snapshot store.
  public func latestSnapshot() async throws(StorageError) -> (any StoredSnapshot)? {
    guard let stored = try await self.core.snapshotStore.latest() else { return nil }
    return self.core.worker.isMark(stored.meta) ? try await self.core.frozenSnapshot() : stored
  }
}
