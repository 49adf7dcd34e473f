extension RaftNode {
  /// Puts a version of the state machine into force, and returns when that is committed; call it on
  /// the leader.
  ///
  /// Afterwards, builds that do not support the version pause applying, so there is no rollback to
  /// them. A version that is in force already, or a lower one, changes nothing; so the call may be
  /// retried after any error. See `docs/guide/upgrading.md`.
  ///
  /// - Throws: ``WriteError``; ``WriteError/unsupportedVersion(_:)`` names the members that lack
  ///   the version. A replica that is out of service throws ``WriteError/notLeader(_:)``.
  public func raiseMachineVersion(to version: Int = Machine.version) async throws(WriteError) {
    while true {
      let leadership = try await withUnsafeContinuation {
        self.core.send(VersionRequest(version: max(version, 1), reply: $0))
      }.get()
      // The barrier commits the new version, or else waits for the change that blocked it.
      _ = try await self.writeBarrier(boundTo: leadership)
      if leadership != nil { return }
      await self.core.clock.sleep(for: self.configuration.heartbeatInterval)
    }
  }

  /// Counts a member as supporting a version while it announces none, instead of version 1.
  ///
  /// This is for applications that had their own versions before the library had any, and ask
  /// members with an older library by other means.
  public func assumeMachineVersion(_ version: Int, of member: NodeID) {
    self.core.post(.versionAssumed(UInt16(clamping: max(version, 1)), of: member))
  }
}

/// Raises the version; the result is the leadership whose log has it, or `nil` if none has yet.
private struct VersionRequest: Request {
  let version: Int
  let reply: Reply<LeaderID?, WriteError>

  func begin(in driver: inout EngineDriver) {
    guard !driver.problems.withheld.contains(.requests) else {
      return self.reply.resume(returning: .failure(.notLeader(driver.leaderHint)))
    }
    guard driver.acceptsWrites() else { return self.reply.resume(returning: .success(nil)) }
    do {
      let isRaised = try driver.raiseVersion(to: self.version)
      self.reply.resume(returning: .success(isRaised ? driver.engine.leadership : nil))
    } catch {
      self.reply.resume(returning: .failure(error))
    }
  }

  func respond(_ response: Response, in driver: inout EngineDriver) {
    preconditionFailure("\(response) matches no request")
  }

  func stop(_ failure: NodeFailure, isBegun: Bool) {
    self.reply.resume(returning: .failure(.stopped(failure)))
  }
}
