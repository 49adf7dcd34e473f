import RaftService

/// Opens a server without peers, with the deprecated initializer that released programs use.
func serverWithoutPeers<Machine: SynchronousStateMachine>(
  id: NodeID, machine: Machine, at address: String, in directory: String,
  advertising advertised: String? = nil, metadata: [String: String] = [:],
  log: (@Sendable (String) -> Void)? = nil
) async throws -> RaftServer<Machine> {
  let opener: any ServerOpener = DeprecatedInitializer()
  return try await opener.open(id, machine, address, directory, advertised, metadata, log)
}

/// A call through a protocol gives no deprecation warning, which would be an error in a strict build.
private protocol ServerOpener {
  func open<Machine: SynchronousStateMachine>(
    _ id: NodeID, _ machine: Machine, _ address: String, _ directory: String, _ advertised: String?,
    _ metadata: [String: String], _ log: (@Sendable (String) -> Void)?
  ) async throws -> RaftServer<Machine>
}

private struct DeprecatedInitializer: ServerOpener {
  @available(*, deprecated)
  func open<Machine: SynchronousStateMachine>(
    _ id: NodeID, _ machine: Machine, _ address: String, _ directory: String, _ advertised: String?,
    _ metadata: [String: String], _ log: (@Sendable (String) -> Void)?
  ) async throws -> RaftServer<Machine> {
    try await RaftServer(
      id: id, machine: machine, at: address, in: directory, advertising: advertised,
      metadata: metadata, log: log)
  }
}
