import RaftConcurrency
import Synchronization

/// Envelopes that are appended together, and only by this leadership.
package struct PreparedEntries: Sendable {
  package var envelopes: EncodedEntries
  package var version: Int
  package var leadership: LeaderID
  /// The peers at which writers wait for them, and which are therefore told of the commit at once.
  package var forwarders: [NodeID]
  /// They are rejected if they have not got their timestamp by then.
  package var deadline: Instant = .distantFuture

  package init(
    _ envelopes: EncodedEntries, version: Int, as leadership: LeaderID, forwarders: [NodeID] = []
  ) {
    (self.envelopes, self.version, self.leadership) = (envelopes, version, leadership)
    self.forwarders = forwarders
  }
}

extension RaftNode {
  /// Returns the store of a ``ChangeMachine``, whose obstacles then keep the node from leading; call
  /// it before the node runs.
  package func takeChangeStore() -> (any ChangeStore)? {
    guard let store = (self.box.machine as? any ChangeMachine)?.changes else { return nil }
    store.observeStatus { [weak core = self.core, weak store] in
      core?.set(.unfitMachine, to: store?.status.obstacle.map { ReplicaProblem(.unfitMachine, $0) })
    }
    store.deferWork { [weak core = self.core, clock = self.clock] pause, work in
      Task(executorPreference: clock.taskExecutor) { [weak core] in
        await clock.sleep(for: pause)
        core?.worker.add(.lend(.init(lend: work, reject: {})))
      }
    }
    return store
  }

  /// Sets where ``write(_:)`` and its variants go instead of the log; call it before the node runs.
  package func divertCommands(to diversion: any CommandDiversion) {
    self.box.diversion = diversion
  }

  /// Whether a transfer of the leadership would make a long command begin again.
  package var runsLongCommand: Bool { self.box.diversion?.isOccupied == true }

  /// The database of a ``DurableStateMachine``.
  package var durableStore: (any DurableStore)? { self.core.worker.durability?.store }

  /// Makes threads for a ``MachineLoan``; none under a virtual clock, where commands take no time.
  package var makeCommandThreads: () -> CommandThreads? {
    guard self.clock is SystemClock else { return { nil } }
    return { [budget = self.hosting?.host.databases] in
      let pool = try? budget?.commandThreads() ?? ThreadPool(named: "raft-command", threadsMax: 1)
      return pool.map { ($0, budget?.machineThreads) }
    }
  }

  /// Appends envelopes, and returns whether they are committed, without waiting for the machine.
  package func commit(_ entries: PreparedEntries) async -> Bool {
    let outcome = Promise<Bool>()
    let token = ReplyToken(
      keeping: Submission<Machine> {
        if case .committed = $0 { outcome.fulfill(true) } else { outcome.fulfill(false) }
      })
    if let error = self.core.propose(entries, form: .submission, token: token) {
      self.box.reject(.submission, token, error)
    }
    return await outcome.value() == true
  }

  /// The length of the longest entry that this node appends.
  package var entryBytesMax: Int { self.core.mailbox.writeBytesMax }

  /// Prepares envelopes with access to the machine, appends them, and waits until they are applied here.
  ///
  /// They enter the log in the order in which they were prepared.
  ///
  /// - Parameter prepare: Gets the context of the last applied entry, if there is one.
  /// - Returns: The tag and the position of the last envelope; `nil` if none was prepared.
  /// - Throws: ``WriteError/stopped(_:)`` if the machine is no longer used.
  package func append<Tag: Sendable>(
    prepared prepare: @escaping @Sendable (ApplyContext?) -> (entries: PreparedEntries, tag: Tag)?
  ) async throws(WriteError) -> (tag: Tag, result: Result<LogID, WriteError>)? {
    let (core, prepared) = (self.core, Guarded(Preparation<Tag>.notRun))
    let result = await withUnsafeContinuation { (reply: Reply<LogID, WriteError>) in
      let reject: @Sendable () -> Void = { reply.resume(returning: .failure(.stopped(.shutdown))) }
      let lend: @Sendable () -> Void = {
        let position = core.worker.workerState.position
        let version = position.membership.membership?.terms.machineVersion ?? 1
        let next = prepare(
          position.applied.map {
            ApplyContext(logID: $0, timestamp: position.timestamp, version: version)
          })
        prepared.withLock { $0 = next.map { .proposed($0.tag) } ?? .nothing }
        if let next { core.propose(next.entries, reply) } else { reject() }
      }
      let access = MachineWorker.MachineAccess(lend: lend, reject: reject, needsDatabase: true)
      if !core.worker.add(.lend(access)) { reject() }
    }
    switch prepared.withLock({ $0 }) {
    case .notRun: throw .stopped(.shutdown)
    case .nothing: return nil
    case .proposed(let tag): return (tag, result)
    }
  }

  /// Passes valid commands to the diversion, and responds to their writer as the machine would.
  @usableFromInline
  func divert(
    _ commands: [Machine.Command], to diversion: any CommandDiversion, form: Writer.Form,
    token: ReplyToken, boundTo bound: LeaderID?, version: Int
  ) -> WriteError? {
    let metrics = self.metrics
    if let failure = metrics.failure { return .stopped(failure) }
    guard let leadership = metrics.leadership, bound ?? leadership == leadership else {
      let membership = metrics.effectiveMembership.membership
      return .notLeader(metrics.leader.map { LeaderHint(id: $0, member: membership?.member($0)) })
    }
    var encoded: [[UInt8]] = []
    for command in commands {
      do {
        let entry = try self.encodeEntries(1) { writer, _ in
          writer.encode(command, of: Machine.self)
        }
        encoded.append(entry.bytes)
      } catch {
        return error
      }
    }
    return diversion.divert(encoded, version: version, as: leadership) { [box = self.box] result in
      box.complete(form, token, with: result)
    }
  }
}

private enum Preparation<Tag: Sendable> {
  case notRun
  case nothing
  case proposed(Tag)
}

extension MachineBox {
  /// Responds to the writer of diverted commands.
  fileprivate func complete(
    _ form: Writer.Form, _ token: ReplyToken, with result: Result<AppliedCommands, WriteError>
  ) {
    guard case .success(let applied) = result else {
      if case .failure(let error) = result { self.reject(form, token, error) }
      return
    }
    let responses = applied.responses.compactMap { bytes in
      var reader = PayloadReader(bytes)
      return (Machine.Response.self as? any Decodable.Type).flatMap { try? reader.decode($0) }
        as? Machine.Response
    }
    guard responses.count == applied.responses.count else {
      return self.reject(form, token, .outcomeUnknown)
    }
    switch form {
    case .single:
      token.continuation(for: Machine.Response.self).resume(returning: .success(responses[0]))
    case .several:
      token.continuation(for: [Machine.Response].self).resume(returning: .success(responses))
    case .submission:
      self.commitNotice(token)(applied.logID)
      self.report(token, .success(responses[0]))
    case .barrier, .fireAndForget, .batch: break
    }
  }
}
