import Raft
import RaftCoordination
import RaftSessions
import TestPace

@testable import RaftSimulator

/// The machine for sessions, locks and keys, with a bug that all replicas have.
struct FaultyCoordination: CoordinationMachine {
  enum Bug: CaseIterable {
    /// Some commands of sessions are applied each time they arrive.
    case repeats
    /// They are, and the response hides it.
    case repeatsSecretly
    /// Some transactions are acknowledged and not applied.
    case loses
    /// A name has room for one holder more than it has permits.
    case crowds
    /// Leases end after half their time.
    case hurries
    /// Fencing tokens begin anew now and then.
    case beginsAnew
    /// A watch begins one transaction too late where several wait.
    case skips
    /// A watch delivers its last transaction again.
    case stutters
    /// A watch does not say that changes are forgotten.
    case concealsGaps

    /// Who must find it.
    var promise: CoordinationInvariant {
      switch self {
      case .repeats, .repeatsSecretly, .loses: .exactlyOnce
      case .crowds, .hurries: .heldPermits
      case .beginsAnew: .fencingTokens
      case .skips, .stutters, .concealsGaps: .watchedChanges
      }
    }
  }

  let bug: Bug
  private var base = SessionMachine(Coordination())

  init(_ bug: Bug) {
    self.bug = bug
  }

  var machine: Coordination { self.base.machine }
  var sessionCount: Int { self.base.sessionCount }

  static func encode(
    _ command: SessionCommand<Coordination.Command>, into writer: inout PayloadWriter
  ) {
    SessionMachine<Coordination>.encode(command, into: &writer)
  }

  static func decode(_ payload: PayloadReader) throws -> SessionCommand<Coordination.Command> {
    try SessionMachine<Coordination>.decode(payload)
  }

  mutating func apply(
    _ command: SessionCommand<Coordination.Command>, in context: ApplyContext
  ) throws -> SessionResponse<Coordination.Response> {
    switch command {
    case .plain(let own):
      return self.reported(try self.base.apply(.plain(self.taken(own)), in: context))
    case .once(let own, let location):
      switch (self.bug, own) {
      case (.repeats, _) where location.serial % 4 == 3:
        return try self.base.apply(.plain(own), in: context)
      case (.repeatsSecretly, .commit):
        let before = self.machine.revision
        let response = try self.base.apply(command, in: context)
        if case .done = response, self.machine.revision == before {
          _ = try self.base.apply(.plain(own), in: context)
        }
        return response
      case (.loses, .commit) where location.serial % 4 == 3:
        return .done(.committed(revision: context.logID.index.rawValue))
      default:
        return self.reported(try self.base.apply(.once(self.taken(own), location), in: context))
      }
    default: return try self.base.apply(command, in: context)
    }
  }

  /// What the state makes of a command, with or without a session.
  private func taken(_ command: Coordination.Command) -> Coordination.Command {
    guard case .acquire(var request) = command else { return command }
    switch self.bug {
    case .crowds: request.permits += 1
    case .hurries: request.lease /= 2
    default: break
    }
    return .acquire(request)
  }

  /// What is said of the result.
  private func reported(
    _ response: SessionResponse<Coordination.Response>
  ) -> SessionResponse<Coordination.Response> {
    guard case .beginsAnew = self.bug, case .done(.holds(let claim, let token)) = response
    else { return response }
    return .done(.holds(claim: claim, token: token % 50))
  }

  func respond(_ query: Coordination.Query) -> Coordination.Answer {
    let respond = self.base.respond(query)
    if case .concealsGaps = self.bug, case .changes(.tooFarBehind(let revision)) = respond {
      return .changes(.commits([], through: revision))
    }
    guard case .changes(.commits(var commits, let revision)) = respond,
      case .changes(let prefix, let start) = query
    else { return respond }
    switch self.bug {
    case .skips where commits.count > 2: commits.removeFirst()
    // A sample has no run that exceeds the real history, so it forgets much sooner.
    case .concealsGaps where commits.count > 8 && !TestDepth.isFull: commits = []
    case .stutters where commits.isEmpty && start > 20:
      if case .commits(let last, _) = self.machine.changes(under: prefix, since: start - 1) {
        commits = last
      }
    default: break
    }
    return .changes(.commits(commits, through: revision))
  }

  mutating func freeze() async throws -> any FrozenState { try await self.base.freeze() }

  mutating func restore(
    from snapshot: SnapshotMeta, reading content: any SnapshotReader
  ) async throws {
    try await self.base.restore(from: snapshot, reading: content)
  }
}
