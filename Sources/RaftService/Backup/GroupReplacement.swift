import Raft
import RaftCluster
import RaftConcurrency

/// The client's side of replacing a group's state with a backup.
///
/// It works through one server, which may be in another process. The group must keep serving until
/// the backup is known to be usable. Its name must never be free, or the application could create
/// an empty group under it. The registry therefore stages a *successor*, which is filled like any
/// restored group. Once a majority of its replicas has the state, a single registry entry swaps it
/// in.
///
/// Before that entry, the group is untouched, and an abandoned successor is discarded. After it,
/// the hosts complete the replacement without this client.
struct GroupReplacement: Sendable {
  typealias Location = HostBackupCall.Location

  /// A request to the server, which is always safe to repeat.
  enum Call: Hashable, Sendable, Codable {
    /// Asks for the location of a successor to fill.
    ///
    /// The server returns `own`, which this client staged earlier, if that can still be filled.
    /// Otherwise it stages a new one, which needs room for a backup of `byteCount` bytes.
    case stage(String, own: UInt64?, byteCount: UInt64)
    /// Gives the name to a filled successor, and waits briefly until the former group cannot serve.
    case swap(String, number: UInt64)
    /// Removes a successor that has not been swapped in.
    case discard(String, number: UInt64)
  }

  enum Response: Hashable, Sendable, Codable {
    case staged(Location)
    case done
    /// The successor was discarded before it got the name.
    case discarded
    case failed(ClusterError)
  }

  /// How many successors to fill before giving up, if changes of the group's replicas keep
  /// discarding them.
  private static let roundsMax: Int = 3

  let name: String
  let client: HostBackupClient
  let send: @Sendable (Call) async throws -> Response

  /// Replaces the group's state, and returns once the old state can no longer be served.
  ///
  /// - Parameter path: A backup file, or the backup of a host that has the group.
  /// - Throws: `ClusterError`, of the kind `outcomeUnknown` if the group may be replaced;
  ///   `StorageError`; `CancellationError` only if the group is unchanged.
  func run(restoring path: String) async throws {
    try RaftHost<GroupRegistry>.check(self.name)
    let file: String =
      try await HostBackupInfo.isDirectory(path)
      ? HostBackupInfo.file(of: self.name, in: path) : path
    let backup: BackupInfo = try await BackupFile(verifying: file, on: .of(path)).info
    var own: UInt64?
    var mayBeSwapped: Bool = false
    do {
      for _ in 0..<Self.roundsMax {
        let number: UInt64 = try await self.retrying { state in
          let request: Call = .stage(self.name, own: own, byteCount: backup.byteCount)
          guard case .staged(let location) = try await self.call(request) else {
            throw HostBackupClient.unexpected
          }
          if location.number != own { state.startOver() }
          own = location.number
          try await self.client.upload(
            file, backup, of: self.name, on: .of(path), to: location, continuing: &state)
          return location.number
        }
        self.client.progress?("switching to the restored state")
        let response: Response = try await self.retrying { _ in
          do { return try await self.call(.swap(self.name, number: number)) } catch {
            mayBeSwapped = mayBeSwapped || (error as? ClusterError)?.mayHaveTakenEffect != false
            throw error
          }
        }
        guard response == .discarded else { return }
        // If an earlier attempt did swap it in, another replacement has superseded it since, and
        // the registry rejects the next staging.
      }
      throw ClusterError(.unavailable, "its replicas keep changing: repeat when they are settled")
    } catch {
      if let own { await self.discard(own) }
      throw self.explained(error, mayBeSwapped: mayBeSwapped)
    }
  }

  /// Rewrites an error to say whether the group is unchanged or may have been replaced.
  private func explained(_ error: any Error, mayBeSwapped: Bool) -> any Error {
    let cause: ClusterError? = error as? ClusterError
    guard !mayBeSwapped else {
      let reason: String = cause?.message ?? "\(error)"
      return ClusterError(
        .outcomeUnknown, "the replacement of '\(self.name)' is not confirmed: \(reason)")
    }
    guard let cause else { return error }
    return ClusterError(
      cause.mayHaveTakenEffect ? .unavailable : cause.kind,
      "the group '\(self.name)' is not replaced: \(cause.message)")
  }

  /// Makes one attempt to discard a successor, even if the task is cancelled.
  ///
  /// If that fails, the hosts discard it later.
  private func discard(_ number: UInt64) async {
    let task = Task(executorPreference: self.client.clock.taskExecutor) {
      _ = try? await self.send(.discard(self.name, number: number))
    }
    await task.value
  }

  private func call(_ call: Call) async throws -> Response {
    try Task.checkCancellation()
    let response: Response = try await self.send(call)
    if case .failed(let error) = response { throw error }
    return response
  }

  /// Retries `body` after transient errors, until it has made no progress for the client's limit.
  private func retrying<Value>(_ body: (inout FillProgress) async throws -> Value) async throws
    -> Value
  {
    var state = FillProgress()
    var deadline: Deadline?
    var backoff = Backoff(from: .milliseconds(10), upTo: .milliseconds(640))
    while true {
      do { return try await body(&state) } catch let error as ClusterError {
        if state.takeAdvance() { deadline = nil }
        let end: Deadline = deadline ?? self.client.clock.deadline(in: self.client.limit)
        deadline = end
        guard ![.invalid, .notFound, .unsupported].contains(error.kind),
          await end.pause(for: backoff.next())
        else { throw error }
      }
    }
  }
}

extension HostBackupInfo {
  /// The name of the backup's only group; `nil` if it has several, or is incomplete.
  package var onlyGroup: String? {
    self.groups.count == 1 && self.missing == nil ? self.groups[0].name : nil
  }
}
