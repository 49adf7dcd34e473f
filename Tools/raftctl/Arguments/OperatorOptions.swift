import RaftCommandLine
import RaftHTTP
import RaftHTTPTransport
import RaftService
import RaftServing

/// The running servers that a subcommand asks, and how.
struct OperatorOptions: Equatable, Sendable {
  /// The addresses of raft ports; at least one.
  let servers: [String]
  let format: DirectoryOptions.Format
  private let timeout: Duration
  private let certificates: String?
  private let tokenFile: String?

  /// Reads the options, and the addresses in the last operand.
  init(_ arguments: Arguments, takesList: Bool = false, timeout: Int = 10) throws(UsageError) {
    let name = takesList ? "ADDRS" : "ADDR"
    var servers: [String] = []
    for part in (arguments.operands.last ?? "").split(whereSeparator: { $0 == "," || $0 == " " }) {
      let address = "\(try arguments.address(String(part), of: name))"
      if !servers.contains(address) { servers.append(address) }
    }
    guard !servers.isEmpty else { throw arguments.error("\(name) names no server") }
    guard !arguments.has("local") || servers.count == 1 else {
      throw arguments.error("with --local, ADDR is the address of one server")
    }
    self.servers = servers
    self.format = try arguments.choice("format") ?? .table
    let text = arguments.value("timeout") ?? "\(timeout)"
    guard let time = Duration(spelled: text) ?? Duration(spelled: text + "s"),
      time >= .milliseconds(100), time <= .seconds(240)
    else {
      throw arguments.error("--timeout must be a time from 100ms to 4m, as in 5s, not '\(text)'")
    }
    self.timeout = time
    self.certificates = arguments.value("tls")
    self.tokenFile = arguments.value("token-file")
  }

  /// Calls the body with the client of a server that is ready, or else of one that responds.
  func connectToAny(_ body: (OperatorClient) async throws -> Report) async throws(Failure) -> Report
  {
    try await self.connect { client in
      try await body(client(self.chooseServer(client)))
    }
  }

  /// The address of that server.
  func chooseServer(_ client: @escaping @Sendable (String) -> OperatorClient) async -> String {
    guard self.servers.count > 1 else { return self.servers[0] }
    return await withTaskGroup(of: (String, ServerStatus?).self) { group in
      for address in self.servers {
        group.addTask {
          let status = try? await client(address).status()
          return (address, status)
        }
      }
      defer { group.cancelAll() }
      var responding: String?
      for await case (let address, let status?) in group {
        if status.readiness.passes { return address }
        responding = responding ?? address
      }
      return responding ?? self.servers[0]
    }
  }

  /// Calls the body with a function that makes the client of a server.
  func connect(
    _ body: (@escaping @Sendable (String) -> OperatorClient) async throws -> Report
  ) async throws(Failure) -> Report {
    let configuration = try HTTPClient.Configuration()
      .presenting(certificates: self.certificates, tokenFile: self.tokenFile)
    return try await HTTPClient.with(configuration) { http in
      do {
        return try await body { address in
          OperatorClient(of: address, timeout: self.timeout) {
            (name, body, limit) throws(TransportError) in
            try await ServiceRoute.call(
              name, body, at: address, member: nil, within: limit, over: http)
          }
        }
      } catch let error as ClusterError {
        throw error.mayHaveTakenEffect
          ? Failure(.outcomeUnknown, error.description.printable)
          : Failure(.failed, error.message.printable)
      }
    }
  }
}
