import Raft
import RaftCommandLine
import RaftConcurrency
import RaftService

/// The subcommand that prints the state of a `Codable` machine.
struct StateSubcommand: Equatable, Sendable {
  /// `nil` if the source is a file or a directory.
  let server: OperatorOptions?
  private let source: String
  private let group: String?
  private let isLocal: Bool

  init(_ arguments: Arguments) throws(UsageError) {
    let source = arguments.operands[0]
    let port = source.split(separator: ":").dropFirst().last.flatMap { UInt($0) }
    let isPath = port == nil || source.contains("/")
    self.server = isPath ? nil : try OperatorOptions(arguments)
    (self.source, self.group) = (source, arguments.value("group"))
    self.isLocal = arguments.has("local")
    guard !self.isLocal || self.group == nil else {
      throw arguments.error("--local is not for groups")
    }
  }

  func show(
    until stop: Promise<ExitCode> = Promise(),
    output: @escaping @Sendable (String) -> Void = { Output.write($0) }
  ) async throws(Failure) -> Report {
    guard let server else {
      return try await self.show(until: stop, output) {
        try await StoredState.read(self.source, group: self.group)
      }
    }
    return try await server.connectToAny { client in
      try await self.show(until: stop, output) {
        let directory = try TemporaryDirectory(prefix: "raftctl-state-")
        defer { directory.remove() }
        return try await StoredState.download(
          from: client, group: self.group,
          consistency: self.isLocal ? .local : .linearizable, to: directory.path + "/backup")
      }
    }
  }

  private func show(
    until stop: Promise<ExitCode>, _ output: (String) -> Void,
    _ read: @escaping @Sendable () async throws -> StoredState
  ) async throws(Failure) -> Report {
    let result = await stop.race { () -> Result<StoredState, Failure> in
      do { return .success(try await read()) } catch { return .failure(self.failure(error)) }
    }
    guard let state = try result?.get() else {
      throw Failure(stop.current ?? .interrupted, "interrupted")
    }
    let isJSON = state.content.writeStateAsJSON { if stop.current == nil { output($0) } }
    if let code = stop.current { throw Failure(code, "interrupted") }
    guard isJSON else {
      throw Failure(
        .unusable,
        "the state machine has a snapshot format of its own: 'raftctl backup extract' writes the "
          + "bytes to a file")
    }
    let later = "; the log has \(state.laterCount) more, whose effects are not shown"
    return Report(
      note: "the state through entry \(state.index)" + (state.laterCount > 0 ? later : ""))
  }

  private func failure(_ error: any Error) -> Failure {
    if let failure = error as? Failure { return failure }
    if let error = error as? StorageError {
      return Failure(
        [.corrupted, .io].contains(error.kind) ? .failed : .unusable, error.message.printable)
    }
    guard let error = error as? ClusterError else { return Failure(.failed, "\(error)".printable) }
    switch error.kind {
    case .notFound: return Failure(.noMatch, error.message.printable)
    case .invalid, .unsupported: return Failure(.unusable, error.message.printable)
    default:
      let isMajorityNeeded = self.group == nil && error.cause == .noLeader
      return Failure(
        .failed, error.message.printable + (isMajorityNeeded ? "; --local needs no majority" : ""))
    }
  }
}
