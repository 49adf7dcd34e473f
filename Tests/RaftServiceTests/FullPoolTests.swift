import RaftConcurrency
import RaftCoordination
import RaftPlatform
import RaftService
import RaftSessions
import TestPace
import TestServers
import Testing

private typealias Store = Shop<BuildWithoutMail>

/// Runs the body on a thread of its own, while the application computes on all threads of the global pool.
private func withFullPool(_ body: @escaping @Sendable () async throws -> Void) async throws {
  let (isOver, hasWaited) = (Guarded(false), Guarded(false))
  let deadline = ContinuousClock.now + LoopbackSite.limit
  try await Task(executorPreference: ExitsProcess.executor) {
    // Each priority has its own threads.
    for priority in Set([Task.currentPriority.rawValue, TaskPriority.medium.rawValue]) {
      for _ in 0..<2 * sysconf(Int32(_SC_NPROCESSORS_ONLN)) {
        Task.detached(priority: TaskPriority(rawValue: priority)) {
          while !isOver.withLock({ $0 }), .now < deadline { sched_yield() }
          hasWaited.withLock { $0 = true }
        }
      }
    }
    defer { isOver.withLock { $0 = true } }
    try await body()
    #expect(!hasWaited.withLock { $0 }, "something has waited for the global pool")
  }.value
}

/// Waits in the global pool, and fulfills the promise as soon as the task is cancelled.
private func waitForCancellation(_ cancelled: Promise<Void>) async {
  await withTaskCancellationHandler {
    _ = await Promise<Void>().value()
  } onCancel: {
    cancelled.fulfill(())
  }
}

private func executorOfTask() -> UnownedTaskExecutor? {
  withUnsafeCurrentTask { $0?.unownedTaskExecutor }
}

@Suite("An application that occupies the global pool", .realTime, .timeLimit(.minutes(5)))
struct FullPoolTests {
  @Test(
    "A lease is renewed, and its body is cancelled when that fails", .exitsProcess,
    arguments: [false, true])
  func lease(isSilent: Bool) async {
    await #expect(processExitsWith: .success) { [isSilent = isSilent as Bool] in
      try await withGrowingLimit(from: .seconds(3)) {
        try await FullPoolTests.isRenewed(lease: $0, isSilent: isSilent)
      }
    }
  }

  /// Whether a renewal is tried while the pool is full; it fails, and the lock is lost.
  private static func isRenewed(lease: Duration, isSilent: Bool) async throws -> Bool {
    let (entered, full, cancelled) = (Promise<Void>(), Promise<Void>(), Promise<Void>())
    let renewed = Promise<Void>()
    let client = CoordinationClient { command, _ throws(SessionError) in
      guard case .renew = command, full.current != nil else { return .holds(claim: 1, token: 1) }
      renewed.fulfill(())
      if isSilent { throw .outcomeUnknown("no response") }
      return .lost
    } read: { _ in
      .holders([])
    }
    let holder = Task.detached {
      try await client.withLock("a", lease: lease) { _ in
        entered.fulfill(())
        await waitForCancellation(cancelled)
        try Task.checkCancellation()
      }
    }
    await entered.wait()
    try await withFullPool {
      full.fulfill(())
      await cancelled.wait()
    }
    await #expect(throws: CoordinationError.leaseLost) { try await holder.value }
    return renewed.current != nil
  }

  @Test("Servers fire timers, perform effects, respond, elect and shut down", .exitsProcess)
  func servers() async {
    await #expect(processExitsWith: .success) {
      try await LoopbackSite.with { site in
        let servers = try await site.cluster(Store(), in: "shop") { $0.allowsClients = true }
        let (entered, cancelled, receiver) = (Promise<Void>(), Promise<Void>(), Receiver())
        let leader = try #require(servers.first { $0.node.isLeader })
        let holder = Task.detached {
          try await leader.withLock("a", lease: .seconds(600)) { _ in
            #expect(executorOfTask() == nil)
            entered.fulfill(())
            await waitForCancellation(cancelled)
          }
        }
        await entered.wait()
        try await withFullPool {
          let limit = LoopbackSite.limit
          let client = try RaftClient<Store>(site.addresses)
          for server in servers {
            Task(executorPreference: ExitsProcess.executor) { try await receiver.work()(server) }
          }
          try await client.write(Store.Order(name: "a", delay: 1), within: limit)
          try await LoopbackSite.until { receiver.effects.contains("charge a") }
          for server in servers { try await server.waitUntilReady(within: limit) }
          // It waits for the holder, which needs a thread to end.
          Task(executorPreference: ExitsProcess.executor) { await leader.shutdown() }
          await cancelled.wait()
          await leader.node.shutdown()
          try await client.write(Store.Order(name: "b"), within: limit)
          try await LoopbackSite.until { receiver.effects.contains("charge b") }
          for server in servers where server !== leader { await server.shutdown() }
        }
        _ = await holder.result
      }
    }
  }

  @Test("A host serves new groups, and its hooks and its work stay in the pool", .exitsProcess)
  func host() async {
    await #expect(processExitsWith: .success) {
      try await LoopbackSite.with { site in
        let address = site.addresses[0]
        let host = try await RaftHost(at: address, in: site.directory("host"), peers: [address]) {
          _ in
          Store()
        } configure: {
          $0.server.logger = site.logger
        }
        let (working, hooked) = (Promise<Void>(), Promise<Void>())
        let cancelled = Promise<Void>()
        host.runOnEachReplica { name, _ in
          guard name == "first" else { return }
          #expect(executorOfTask() == nil)
          hooked.fulfill(())
          _ = await Promise<Void>().value()
        }
        let running = Task.detached {
          try await host.run {
            #expect(executorOfTask() == nil)
            working.fulfill(())
            await waitForCancellation(cancelled)
          }
        }
        let limit = LoopbackSite.limit
        try await host.createGroup("first", within: limit)
        for promise in [working, hooked] { await promise.wait() }
        try await withFullPool {
          try await host.createGroup("second", within: limit)
          let group = try await host.group("second", within: limit)
          try await group.write(Store.Count(delay: 1), within: limit)
          try await LoopbackSite.until { try await group.read(within: limit) { $0.count } == 1 }
          #expect(await host.status.groups.count == 2)
          running.cancel()
          await cancelled.wait()
        }
        try await running.value
      }
    }
  }
}
