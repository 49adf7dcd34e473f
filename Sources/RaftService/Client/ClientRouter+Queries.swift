import Raft
import RaftCluster
import RaftConcurrency
import RaftTCPTransport

// Sends queries. A query first joins a batch; see `QueryBatch`. If the batch fails or returns no
// result for it, the query is retried in individual calls, each of which may occupy a connection.
extension ClientRouter {
  /// The number of pending batches at which further queries use individual calls instead.
  ///
  /// This keeps batches from piling up at a server that hangs.
  private static let pendingQueryBatchesMax: Int = 16

  /// Makes one attempt at a query, in a batch the first time and in an individual call afterwards.
  ///
  /// - Returns: The encoded result, or `nil` if the query could not join a batch or the batch has
  ///   no result for it. The caller then retries it.
  func attempt(
    query name: String, isLocal: Bool, _ request: inout Request, at address: String,
    _ session: ServerList.Session, within limit: Duration
  ) async throws(Failure) -> [UInt8]? {
    if exchange(&request.needsOwnCall, with: true) {
      return try await self.call(
        .query(name: name, isLocal: isLocal), request.payload, at: address, session, within: limit,
        until: request.deadline)
    }
    let part = ClientBatch.Part(key: name, payload: request.payload)
    let outbox: ClientOutbox = isLocal ? self.localQueries : self.confirmedQueries
    guard session.greeting.takesQueryBatches == true, part.byteCount <= ClientBatch.bytesMax,
      outbox.pendingCount < Self.pendingQueryBatchesMax
    else { return nil }
    let attempt = ClientOutbox.Attempt(address: address, start: self.clock.now(), limit: limit)
    let (position, outcome) = outbox.add(part, to: attempt) { attempt, batch in
      await self.send(queries: batch, isLocal: isLocal, attempt)
    }
    guard let results: ClientOutbox.Results = try await outcome.value()?.get() else {
      throw Failure(cause: .silence, error: ClusterError(.unavailable, "the task was cancelled"))
    }
    if position < results.first.count {
      do { return try results.first[position].get() } catch { throw Failure(error, from: address) }
    }
    guard position == results.first.count, let token = results.token else { return nil }
    do { try await self.acquireConnection(for: &request, isLocal: isLocal) } catch {
      throw Failure(cause: .final, error: error)
    }
    let held: [UInt8] = try await self.call(
      .result(token: token), [], at: address, session, within: limit, until: request.deadline)
    return held.isEmpty ? nil : held
  }

  /// Waits for the permits that a query needs for individual calls, and stores them in the request.
  ///
  /// The caller must release `request.permits` when the request ends.
  func acquireConnection(for request: inout Request, isLocal: Bool) async throws(ClusterError) {
    let deadline: Deadline = request.deadline
    for permits in isLocal ? [self.queryCalls] : [self.confirmedQueryCalls, self.queryCalls] {
      do {
        let permit: Permits = try await permits.acquire {
          await $0.value(within: deadline.remaining, on: self.clock)
        }
        request.permits.append(permit)
      } catch {
        throw ClusterError(
          .unavailable,
          Task.isCancelled
            ? "the task was cancelled" : "timeout: the client's earlier queries have not ended")
      }
    }
  }

  /// Sends a batch of queries, and returns the results that the reply contains.
  private func send(queries batch: ClientBatch, isLocal: Bool, _ attempt: ClientOutbox.Attempt)
    async -> ClientOutbox.Outcome
  {
    do throws(Failure) {
      let bytes: [UInt8] = try await self.send(
        .queries(isLocal: isLocal), batch.bytes, to: attempt.address, within: attempt.limit,
        overFrames: true, as: attempt)
      guard let reply = try? ClientBatch.Reply(bytes), reply.results.count <= batch.parts.count
      else { throw Failure(.malformed("it is not a reply to the queries"), at: attempt.address) }
      let token: UInt64? = reply.rest == 0 ? nil : reply.rest
      return .success(ClientOutbox.Results(first: reply.results, token: token))
    } catch {
      // The server may have been rolled back to a release without query batches. Return no results,
      // so that each query finds out in its own call whether it is rejected.
      let isRejected: Bool = error.cause == .rejection || error.cause == .final
      return isRejected ? .success(ClientOutbox.Results(first: [])) : .failure(error)
    }
  }

  /// Sends an individual call for a query, and waits as long as the server responds to greetings.
  ///
  /// A slow query and a hung server look alike to the client. Periodic greetings tell them apart,
  /// so that a slow query can run until `deadline` while a hung server is left early.
  private func call(
    _ action: ClientRequest.Action, _ payload: [UInt8], at address: String,
    _ session: ServerList.Session, within limit: Duration, until deadline: Deadline
  ) async throws(Failure) -> [UInt8] {
    let timeout: Duration = deadline.remaining
    // Behind a load balancer, the query and the greetings reach the same server only if they share
    // a connection.
    let isDirect = session.greeting.servers.contains(address)
    let isPinned = !isDirect && self.shared.transport != nil
    let run = isDirect || isPinned ? session.greeting.run : nil
    // With this interval, a hung server is detected in about the time of one attempt.
    let pause = Self.firstLimit / 2
    let result = await withTaskGroup(of: Result<[UInt8], Failure>.self) { group in
      group.addTask {
        do throws(Failure) {
          return .success(
            try await self.send(
              action, payload, to: address, within: limit, overFrames: isPinned, timeout: timeout))
        } catch {
          return .failure(error)
        }
      }
      group.addTask {
        // On a shared connection, a greeting may have to wait until a long result has been sent.
        let greetingLimit =
          isPinned ? max(Self.firstLimit, limit * 2) : min(max(limit / 2, pause), Self.firstLimit)
        repeat {
          await self.clock.sleep(for: pause)
        } while await self.responds(address, as: run, within: greetingLimit)
        return .failure(Failure(.timedOut, at: address))
      }
      defer { group.cancelAll() }
      return await group.next()
    }
    return try result?.get() ?? []
  }

  /// Returns whether a server still responds to a greeting, even if only with an error.
  ///
  /// - Parameter run: The identifier of the server's process start. If it is given, a greeting from
  ///   a restarted or different server counts as no response.
  private func responds(_ address: String, as run: UInt64?, within limit: Duration) async -> Bool {
    guard !Task.isCancelled else { return false }
    do {
      let session = try await self.greet(address, within: limit)
      return run == nil || session.greeting.run == run
    } catch {
      return error.cause != .silence
    }
  }
}
