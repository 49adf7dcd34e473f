import CRaftMemory
import Raft
import RaftCommandLine
import RaftConcurrency
import RaftFileStore
import RaftServing

/// The program: parses the command line, runs the subcommand, and exits with a status.
@main
enum Main {
  /// The name of the program.
  static let program = "sensor-fleet"

  static func main() {
    raft_share_memory()
    let invocation = Invocation.parseOrExit()
    let (parent, interruption): (Int32?, ProgramRun.Interruption) =
      switch invocation {
      case .serve(let options): (options.parent, .stopsInOrder)
      case .demo, .verify, .bench: (nil, .stopsInOrder)
      default: (nil, .endsAtOnce)
      }
    ProgramRun(Self.program).perform(parent: parent, interruption) { stop throws(Failure) in
      // Messages quote files and responses.
      do throws(Failure) {
        let report = try await Self.report(on: invocation, until: stop)
        return Report(
          output: report.output.printable, note: report.note?.printable, code: report.code)
      } catch {
        throw Failure(error.code, error.message.printable)
      }
    }
  }

  private static func report(
    on invocation: Invocation, until stop: Promise<ExitCode>
  ) async throws(Failure) -> Report {
    switch invocation {
    case .serve(let options): return try await ServeSubcommand(options: options).serve(until: stop)
    case .found(let options): return try await options.perform()
    case .leave(let options): return try await options.perform()
    case .abandon(let subcommand, let isConfirmed):
      return try await subcommand.abandon(isConfirmed: isConfirmed)
    case .keep(let subcommand): return try await subcommand.perform()
    case .relocate(let subcommand):
      return try await subcommand.relocate { directory, id throws(StorageError) in
        let store = try await FileStore.open(
          directory: FleetServing.raftDirectory(in: directory), node: id)
        return (store.log, store.snapshots)
      }
    case .ingest(let options): return try await options.perform()
    case .query(let options): return try await options.perform()
    case .devices(let subcommand): return try await subcommand.perform()
    case .export(let subcommand): return try await subcommand.perform()
    case .status(let options): return try await options.perform()
    case .demo(let options): return try await DemoSubcommand(options: options).run(until: stop)
    case .verify(let subcommand): return try await subcommand.run(until: stop)
    case .bench(let options):
      return try await BenchSubcommand(options: options).measure(until: stop)
    }
  }
}

extension Invocation {
  static var formats: [FormatVersion] {
    self.serverFormats + [
      ("state machine", FleetMachine.version), ("fleet messages", FleetNode.messageVersion),
    ]
  }
}
