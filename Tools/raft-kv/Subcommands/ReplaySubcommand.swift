import Raft
import RaftCommandLine
import RaftConcurrency
import RaftHTTPTransport
import RaftJSON
import RaftService
import RaftServing

/// The subcommand that turns an archived log into a backup.
struct ReplaySubcommand: Equatable, Sendable {
  private let directory: String
  private let output: String
  private let point: RestorePoint
  private let store: ServeOptions.Store
  private let format: OutputFormat

  init(_ arguments: Arguments) throws(UsageError) {
    self.directory = arguments.operands[0]
    self.output = arguments.operands[1]
    guard self.output != "-" else { throw arguments.error("OUTPUT must be a path, not a pipe") }
    self.store = try arguments.choice("store") ?? .file
    self.format = try arguments.choice("format") ?? .text
    do {
      self.point = try RestorePoint(arguments.value("until") ?? "end")
    } catch {
      let problem: String = (error as? ClusterError)?.message ?? "\(error)"
      throw arguments.error("--until: \(problem.printable)")
    }
  }

  /// Writes the backup; an interrupted replay leaves no file.
  func perform(until stop: Promise<ExitCode>) async throws(Failure) -> Report {
    guard let result = await stop.race({ await outcome { try await self.replay() } }) else {
      throw Failure(stop.current ?? .interrupted, "interrupted: no backup was written")
    }
    return self.report(try result.get())
  }

  private func replay() async throws -> ReplayedBackup {
    let line: ProgressLine = ProgressLine()
    defer { line.clear() }
    do {
      return try await LogArchive.replay(self.directory, until: self.point, to: self.output) {
        line.show("\($0.byteCount) of \($0.totalByteCount) bytes")
      } machine: { replica -> KVReplica in
        // A map in memory has the same snapshots as one in RocksDB.
        self.store == .sqlite ? try NodeStores.sqlite(in: replica.directory) : KVReplica()
      }
    } catch let error as ClusterError {
      throw Failure(.failed, error.message.withoutTerminalControls)
    } catch NodeFailure.stateMachine(let reason) where reason.contains(KVMachine.databaseReason) {
      throw Failure(.failed, "no backup was written: \(KVMachine.databaseReason)")
    }
  }

  private func report(_ backup: ReplayedBackup) -> Report {
    guard self.format == .json else { return Report(output: "\(self.output): \(backup)\n") }
    let line: String = JSONWriter.line { writer in
      writer.member("file", self.output)
      for state in backup.states {
        writer.member("last_index", state.index.rawValue)
        writer.member("time", state.time.millisecondText)
      }
    }
    return Report(output: line)
  }
}

extension Help {
  static let replay: Help = Help(
    summary: "Turns an archived log into a backup of any point in time.",
    operands: ["DIR", "OUTPUT"],
    options: [
      Option(
        "until", "POINT",
        "'2027-01-02 09:30:00Z', a time with another zone, '10m ago', 'entry 1234' or 'end'. "
          + "Default: end."),
      Option(
        "store", "file|memory|sqlite|rocksdb",
        "The store of the servers. With sqlite, the backup is a database. Default: file."),
      .format,
    ],
    text: """
      DIR is the --backup-dir of servers with --backup-log-interval, a copy of what they have uploaded,
      or the directory of one cluster in there. No server is asked. OUTPUT must not exist; it becomes a
      backup with exactly the entries up to the point, from which 'raft-kv serve --restore OUTPUT'
      starts a new cluster. 'raftctl backup verify DIR' lists the points that can be restored.
      """,
    examples: ["raft-kv backup replay /backups before.backup --until '10m ago'"])
}
