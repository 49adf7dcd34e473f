import CRaftMemory
import RaftCommandLine
import RaftConcurrency
import RaftHTTP
import RaftService
import Synchronization

/// What a run asks of a process.
enum ServerRequest: String, Sendable {
  /// Make the calls of the next round, and respond when their results are checked.
  case round
  /// Become the leader.
  case lead
  /// Report the ``Counters`` of the own replica.
  case counters
  /// Report the bytes of the heap and of the deepest stack, which only the process itself can see.
  case memory
  /// Report how many effects have succeeded in this process.
  case effects
}

/// Carries out the ``ServerRequest``s that arrive at a process.
final class ServerRoutes<Application: CounterApplication>: Sendable {
  /// What the process runs.
  enum Subject: Sendable {
    case server(RaftServer<Application.Replica>)
    case host(RaftHost<Application.Replica>)
  }

  private let subject: Subject
  private let mix: RoundMix
  private let peers: [String]
  private let workload = Guarded<Workload<Application>?>(nil)
  private let effectCount = Atomic(0)

  init(_ subject: Subject, mix: RoundMix, peers: [String]) {
    self.subject = subject
    self.mix = mix
    self.peers = peers
  }

  /// Handles the effects of a replica until the task is cancelled.
  func performEffects(of replica: RaftServer<Application.Replica>) async throws {
    try await replica.performEffects { delivery, _, attempt in
      try delivery.perform(attempt: attempt)
      self.effectCount.add(1, ordering: .relaxed)
    }
  }

  func respond(to request: HTTPRequest) async -> HTTPResponse {
    guard let known = ServerRequest(rawValue: String(request.path.dropFirst())) else {
      return .text("there is no such request", .notFound)
    }
    do {
      return .text(try await self.perform(known))
    } catch {
      return .text("\(error)", .internalServerError)
    }
  }

  private func perform(_ request: ServerRequest) async throws -> String {
    switch request {
    case .round:
      try await self.startedWorkload().performNextRound()
      return ""
    case .lead:
      try await self.lead()
      return ""
    case .counters:
      return try await Application.counters(at: self.replica(), .local).text
    case .memory:
      return "\(raft_heap_bytes()) \(raft_deepest_stack(ServerSettings.stackBytes))"
    case .effects:
      return "\(self.effectCount.load(ordering: .relaxed))"
    }
  }

  private var host: RaftHost<Application.Replica>? {
    guard case .host(let host) = self.subject else { return nil }
    return host
  }

  /// The server, or the host's replica of the lasting group, which is created if it is missing.
  private func replica() async throws -> RaftServer<Application.Replica> {
    switch self.subject {
    case .server(let server):
      return server
    case .host(let host):
      return try await retrying("opening the group") { _ in
        try await host.createGroup(EnduranceServer.group)
        return try await host.group(EnduranceServer.group)
      }
    }
  }

  private func lead() async throws {
    let replica = try await self.replica()
    try await retrying("taking the leadership") { _ in
      if let registry = self.host?.registry, !registry.node.isLeader {
        try await registry.transferLeadership(to: registry.node.id)
      }
      if !replica.node.isLeader { try await replica.transferLeadership(to: replica.node.id) }
    }
  }

  /// The workload, which the first round starts; rounds are requested one at a time.
  private func startedWorkload() async throws -> Workload<Application> {
    if let workload = self.workload.withLock({ $0 }) { return workload }
    let workload = try await Workload<Application>(
      at: self.replica(), of: self.host, mix: self.mix, peers: self.peers)
    self.workload.withLock { $0 = workload }
    return workload
  }
}
