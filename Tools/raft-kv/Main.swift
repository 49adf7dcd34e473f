import CRaftMemory
import Raft
import RaftCommandLine
import RaftConcurrency
import RaftHTTP
import RaftServing

/// The program: parses the command line, runs the subcommand, and exits with its status.
@main
enum Main {
  /// The name of the program.
  static let program = "raft-kv"

  /// The main thread only waits for signals; other threads do the work.
  static func main() {
    raft_share_memory()
    let invocation = Invocation.parseOrExit()
    let (parent, interruption): (Int32?, ProgramRun.Interruption) =
      switch invocation {
      case .serve(let options): (options.parent, .stopsInOrder)
      case .demo, .backup, .replay: (nil, .stopsInOrder)
      default: (nil, .endsAtOnce)
      }
    ProgramRun(Self.program).perform(parent: parent, interruption) { stop throws(Failure) in
      try await Self.report(on: invocation, until: stop)
    }
  }

  private static func report(
    on invocation: Invocation, until stop: Promise<ExitCode>
  ) async throws(Failure) -> Report {
    switch invocation {
    case .serve(let options):
      return try await ServeSubcommand(options: options).serve(until: stop)
    case .demo(let subcommand):
      return try await subcommand.run(until: stop)
    case .backup(let subcommand):
      return try await subcommand.perform(until: stop)
    case .replay(let subcommand):
      return try await subcommand.perform(until: stop)
    case .put(let key, let value, let options):
      return try await options.withClient { client in
        try await KeySubcommands(client: client, format: options.format).put(key, value)
      }
    case .get(let key, let options):
      return try await options.withClient { client in
        try await KeySubcommands(client: client, format: options.format).get(key)
      }
    case .compareAndSet(let key, let version, let value, let options):
      return try await options.withClient { client in
        try await KeySubcommands(client: client, format: options.format)
          .compareAndSet(key, version, value)
      }
    case .map(let subcommand, let options):
      return try await options.withClient {
        try await subcommand.perform(with: $0, as: options.format)
      }
    case .status(let options):
      return try await options.withClient { client in
        await StatusSubcommand(client: client, format: options.format).status()
      }
    case .join(let id, let api, let raft, let role, let options):
      return try await options.withClient { client in
        try await client.join(id, api: api, raft: raft, as: role)
        return Report(output: "server \(id) is a voter\n")
      }
    case .leave(let id, let options):
      return try await options.withClient { client in
        let isListed = try? await client.members().contains { $0.id == id }
        try await client.leave(id)
        let result = isListed == false ? "is not a member" : "is removed"
        return Report(output: "server \(id) \(result)\n")
      }
    case .transfer(let target, let options):
      return try await options.withClient { client in
        try await TransferSubcommand(client: client, format: options.format).transfer(to: target)
      }
    case .refill(let id, let options):
      return try await options.withClient { client in
        try await client.allowLogReversion(of: id)
        return Report(output: "server \(id) may receive the lost entries again\n")
      }
    case .recover(let recovery):
      return try await recovery.perform()
    case .relocate(let subcommand):
      return try await subcommand.relocate { directory, id throws(StorageError) in
        let stores = try await NodeStores.open(
          directory, of: id, as: NodeStores.kind(of: directory) ?? .file)
        return (stores.log, stores.snapshots)
      }
    case .steer(let subcommand):
      return try await subcommand.options.withClient { try await subcommand.perform(with: $0) }
    case .load(let path, let concurrency, let options):
      return try await options.withClient { client in
        try await LoadSubcommand(client: client, format: options.format, concurrency: concurrency)
          .load(path)
      }
    }
  }
}

extension Invocation {
  static var formats: [FormatVersion] {
    self.serverFormats + [("state machine", KVReplica.version)]
  }
}
