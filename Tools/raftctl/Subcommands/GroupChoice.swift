import RaftCommandLine
import RaftConcurrency
import RaftService

/// The groups that a subcommand concerns, and the way to a replica of each.
enum GroupChoice: Equatable, Sendable {
  /// The group with this name; without one, the server itself.
  case one(String?)
  /// Every group of a cluster of hosts.
  case all

  /// Makes the client of the server at an address.
  typealias Connect = @Sendable (String) -> OperatorClient

  /// How many groups are worked on at once, so that one which does not respond holds up no others.
  private static let groupsAtOnce: Int = 16

  init(_ arguments: Arguments) throws(UsageError) {
    guard arguments.has("all-groups") else {
      self = .one(arguments.value("group"))
      return
    }
    for other in ["group", "local"] where arguments.has(other) {
      throw arguments.error("--all-groups and --\(other) exclude each other")
    }
    self = .all
  }

  /// Makes a request at this address, or else at the hosts that it names because it has no replica of the group.
  ///
  /// - Returns: The response, and the address of the server that has given it.
  static func ask<Value>(
    at address: String, _ connect: Connect,
    _ request: (OperatorClient) async throws(ClusterError) -> Value
  ) async throws(ClusterError) -> (value: Value, address: String) {
    var failure: ClusterError
    do { return (try await request(connect(address)), address) } catch { failure = error }
    for server in failure.servers {
      do { return (try await request(connect(server.address)), server.address) } catch {
        guard error.kind == .unavailable || error.kind == .misdirected else { throw error }
        failure = error
      }
    }
    throw failure
  }

  /// Runs the body for each group of the cluster, and returns the results in the order of the names.
  ///
  /// - Parameter body: Returns `nil` for a group that was removed meanwhile.
  static func mapAll<Value: Sendable>(
    at client: OperatorClient, _ body: @escaping @Sendable (String) async -> Value?
  ) async throws(ClusterError) -> [Value] {
    await Self.map(try await client.groupNames(), body)
  }

  /// The same for these groups.
  static func map<Value: Sendable>(
    _ names: [String], _ body: @escaping @Sendable (String) async -> Value?
  ) async -> [Value] {
    let results = Guarded([Value?](repeating: nil, count: names.count))
    await Array(names.indices).forEach(atOnce: Self.groupsAtOnce) { index in
      let result: Value? = await body(names[index])
      results.withLock { $0[index] = result }
    }
    return results.withLock { $0.compactMap(\.self) }
  }
}
