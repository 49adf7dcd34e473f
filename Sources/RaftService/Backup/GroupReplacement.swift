import Raft
import RaftCluster
import RaftConcurrency

/// Replaces the state of a group with a backup through one server, which may be in another process.
///
/// The group must serve until the backup is known to be usable, and its name must never be free, or the
/// application would create it empty. So the registry stages a successor, which is filled like any restored
/// group, and which gets the name in one entry when a majority of its replicas has the state.
///
/// Until that entry the group is untouched, and a successor that is left behind is discarded. After it, the
/// hosts complete the replacement without this client.
struct GroupReplacement: Sendable {
  typealias Location = HostBackupCall.Location

  /// A request to the server; each can be repeated.
  enum Call: Hashable, Sendable, Codable {
    /// Returns the location of a new successor, or of the client's own if that can still be filled.
    ///
    /// A new one needs room for a backup of so many bytes.
    case stage(String, own: UInt64?, byteCount: UInt64)
    /// Gives the name to a filled successor, and waits briefly until the former group cannot serve.
    case swap(String, number: UInt64)
    case discard(String, number: UInt64)
  }

  enum Response: Hashable, Sendable, Codable {
    case staged(Location)
    case done
    /// The successor was discarded before it got the name.
    case discarded
    case failed(ClusterError)
  }

  /// How often a filled successor may be lost to changes of the group's replicas.
  private static let roundsMax: Int = 3

  let name: String
  let client: HostBackupClient
  let send: @Sendable (Call) async throws -> Response

  /// Returns when only the restored state serves.
  ///
  /// - Parameter path: A backup file, or the backup of a host that has the group.
  /// - Throws: `ClusterError`, of the kind `outcomeUnknown` if the group may be replaced; `StorageError`;
  ///   `CancellationError` only if the group is unchanged.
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
        // If it had the name after all, a later group has that now, and the next staging is rejected.
      }
      throw ClusterError(.unavailable, "its replicas keep changing: repeat when they are settled")
    } catch {
      if let own { await self.discard(own) }
      throw self.explained(error, mayBeSwapped: mayBeSwapped)
    }
  }

  /// Adds to an error what has become of the group.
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

  /// Tries once, also after a cancellation; otherwise the hosts discard the successor later.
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

  /// Repeats the body after errors that may pass, until it has made no progress for the client's limit.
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
