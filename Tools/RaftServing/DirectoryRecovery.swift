package import Raft
package import RaftCommandLine
import RaftFileStore
import RaftHTTPTransport
import RaftJSON
import RaftPlatform
import RaftService

#if RocksDB
import RaftRocksDBStore
#endif
#if SQLite
import RaftSQLite
#endif

/// The subcommand that continues a cluster of any application from one server's directory.
package struct DirectoryRecovery: Equatable, Sendable {
  /// The confirmation that a change requires.
  package struct Confirmation: Equatable, Sendable {
    /// The end of the log, as a call without `--unsafe` printed it.
    package let last: String
    /// The person who decided, and the reason.
    package let reason: String

    /// `nil` without `--unsafe`.
    package init?(_ arguments: Arguments) throws(UsageError) {
      guard arguments.has("unsafe") else {
        guard let name = ["last", "reason"].first(where: arguments.has) else { return nil }
        throw arguments.error("--\(name) requires --unsafe; without it nothing is changed")
      }
      (self.last, self.reason) = try (arguments.required("last"), arguments.required("reason"))
    }
  }

  /// Its options, but for the format.
  package static let options = [
    Help.Option("id", "N", "The node ID of the directory's server."),
    Help.Option("data", "DIR", "The data directory; the server must not run."),
    Help.Option("with", "DIRS", "Directories of other stopped servers, separated by commas.")
      .commandLineOnly,
    Help.Option("backup", nil, "The data is a backup: recover it even if it has the only voter."),
    Help.Option("unsafe", nil, "Perform the recovery. Without this option nothing is changed.")
      .commandLineOnly,
    Help.Option("last", "LOG_ID", "The end of the log, as printed by a call without --unsafe.")
      .commandLineOnly,
    Help.Option("reason", "TEXT", "Who decided, and why; recorded permanently.").commandLineOnly,
  ]

  /// The paragraphs of its help.
  package static let text = """
    If a majority can still be started with its data, do that instead: nothing is lost then. First
    call this subcommand with --id and --data, but without --unsafe, for every remaining server: the one
    with the highest LOG_ID has lost the least. Recover that one, and no other. It becomes the only voter
    of a cluster with the next generation; entries that the others acknowledged without it are lost.
    All other servers are rejected from then on, even with their data: move their directories aside,
    start them, and join them unless they have peers.

    Blocks that parity can restore are restored first, also without --unsafe, since that loses nothing.
    Of a directory that is still corrupt, and of one that was set aside as DIR.damaged-N, the intact
    part is used: the newest good snapshot, and the entries after it up to the first corrupt one. The
    output says what is lost. This needs room for a copy; the corrupt files stay as evidence. If all
    servers are corrupt, copy the directories of the others here and name them with --with: they
    supply the entries that this one lacks, and are not changed.

    Of a host, pass its 'directory' to recover the registry. Pass its 'groups' if their shared log is so
    corrupt that the host does not start: what is intact of each replica is then set aside.
    """

  let program: String
  package let id: NodeID
  package let data: String
  private let others: [String]
  /// Whether the directory is a backup, which needs a recovery even if its server is the only voter.
  private let isBackup: Bool
  let format: OutputFormat
  /// `nil` to examine the directory only.
  package let order: Confirmation?
  /// A message for each block that was restored from parity.
  private(set) var restored: [String] = []

  package init(_ arguments: Arguments, of program: String, format: OutputFormat) throws(UsageError)
  {
    let id = try arguments.required("id")
    guard let id = UInt64(id) else { throw arguments.error("ID must be a number, not '\(id)'") }
    (self.program, self.id, self.format) = (program, NodeID(id), format)
    (self.data, self.isBackup) = (try arguments.required("data"), arguments.has("backup"))
    self.others = arguments.value("with")?.split(separator: ",").map(String.init) ?? []
    self.order = try Confirmation(arguments)
  }

  /// The value of `--data` and the option `--with`, for a command that is printed.
  var directories: String {
    let others = self.others.joined(separator: ",")
    return self.data.quotedForShell + (others.isEmpty ? "" : " --with \(others.quotedForShell)")
  }

  /// Restores lost blocks, and examines the directory; it changes more only if `--unsafe` is given.
  package func perform() async throws(Failure) -> Report {
    try checkOwner(of: self.data)
    var step = self
    // What prevents this is reported by the examination.
    step.restored = self.isRocksDB ? [] : (try? await FileStore.restoreBlocks(in: self.data)) ?? []
    let list = step.restored.map { "\($0)\n" }.joined()
    do {
      var report = try await step.recover()
      if self.format == .text { report.output = list + report.output }
      return report
    } catch {
      throw Failure(error.code, list + error.message)
    }
  }

  var nothingChanged: String { "Nothing \(self.restored.isEmpty ? "" : "else ")was changed." }

  private func recover() async throws(Failure) -> Report {
    if SharedStore.exists(in: self.data) {
      return try await HostSalvage.with(self.data, merging: self.others, self.recoverGroups)
    }
    let salvage = try await self.salvage()
    // After an installation there is nothing left to discard.
    defer { salvage?.discard() }
    let directory = salvage?.directory ?? self.data
    guard access("\(directory)/IDENTITY", F_OK) == 0 else {
      throw Failure(.unusable, "there is no server's data in \(directory): correct --data")
    }
    let store: RelocateSubcommand.Stores
    do { store = try await self.open(directory) } catch { throw self.failure(error) }
    do {
      let (id, log, snapshots) = (self.id, store.log, store.snapshots)
      let recovery =
        self.isBackup || salvage != nil
        ? try await UnsafeRecovery.examineBackup(id, logStore: log, snapshotStore: snapshots)
        : try await UnsafeRecovery.examine(id, logStore: log, snapshotStore: snapshots)
      guard let order = self.order else {
        await store.log.close()
        return self.report(recovery, salvage, performed: nil)
      }
      guard order.last == Self.text(recovery.lastLogID) else {
        throw UnsafeRecoveryError.notAcknowledged(last: recovery.lastLogID)
      }
      let record = try await recovery.perform(
        acknowledging: .everythingAfterMayBeLost(recovery.lastLogID), reason: order.reason)
      try salvage?.install()
      return self.report(recovery, salvage, performed: record)
    } catch let error as StorageError {
      throw Failure(.failed, "the recovery was interrupted: \(error); run the command again")
    } catch {
      await store.log.close()
      throw Failure(.failed, "nothing was recovered: \(error)")
    }
  }

  private var isRocksDB: Bool { access("\(self.data)/CURRENT", F_OK) == 0 }

  private func open(_ directory: String) async throws(StorageError) -> RelocateSubcommand.Stores {
    guard self.isRocksDB else {
      let store = try await FileStore.open(directory: directory, node: self.id)
      return (store.log, store.snapshots)
    }
    #if RocksDB
    let store = try await RocksDBStore.open(directory: directory, node: self.id)
    return (store.log, store.snapshots)
    #else
    throw .missingTrait("RocksDB", library: "librocksdb-dev", of: self.program)
    #endif
  }

  /// A copy of what is intact, if the data is corrupt or was set aside.
  private func salvage() async throws(Failure) -> Salvage? {
    guard !self.isRocksDB || !self.others.isEmpty else { return nil }
    do {
      return try await Salvage.prepare(
        directory: self.data, node: self.id, merging: self.others, machine: self.machine)
    } catch {
      throw self.failure(error)
    }
  }

  /// A machine for the database in a directory, if there is one.
  func machine(in directory: String) throws -> (any DurableStateMachine)? {
    guard access("\(directory)/state.sqlite", F_OK) == 0 else { return nil }
    #if SQLite
    // It only checks the pages and reads the position, which all databases have alike.
    return SQLMachine(in: directory, logger: NodeLogger { _ in })
    #else
    throw StorageError.missingTrait("SQLite", library: "libsqlite3-dev", of: self.program)
    #endif
  }

  private func failure(_ error: any Error) -> Failure {
    var advice = (error as? StorageError)?.kind == .locked ? "; stop the server first" : ""
    if advice.isEmpty, access("\(self.data)/corrupt.sqlite", F_OK) == 0 {
      advice = "; its former database is corrupt.sqlite, whose intact rows sqlite3 can still read"
    }
    return Failure(
      .unusable, "the data directory \(self.data) cannot be used: \(error)\(advice)")
  }

  /// Whether the directory is the `directory` of a `RaftHost`, which has its replicas beside it.
  private var isDirectoryOfHost: Bool {
    ["directory", "groups"].allSatisfy {
      access("\(self.data)/../\($0)/IDENTITY", F_OK) == 0
    }
  }

  private static func text(_ logID: LogID?) -> String {
    logID.map(String.init(describing:)) ?? "nothing"
  }

  private func report(
    _ recovery: UnsafeRecovery, _ salvage: Salvage?, performed record: UnsafeRecovery.Record?
  ) -> Report {
    switch self.format {
    case .text:
      Report(output: (salvage.map { "\($0)\n" } ?? "") + self.words(recovery, performed: record))
    case .json: Report(output: self.json(recovery, salvage, isPerformed: record != nil))
    }
  }

  private func words(
    _ recovery: UnsafeRecovery, performed record: UnsafeRecovery.Record?
  ) -> String {
    guard let record else {
      return """
        \(recovery)
        \(self.nothingChanged) Compare all remaining servers, and recover only the one whose log ends
        last. The command for this server:
          \(self.program) recover --id \(self.id) --data \(self.directories) \
        \(self.isBackup ? "--backup " : "")--unsafe \
        --last \(Self.text(recovery.lastLogID)) --reason 'who decided, and why'

        """
    }
    guard !self.isDirectoryOfHost else {
      return """
        \(record)
        This is the directory of a host: start the host as before. Do not empty the other remaining
        hosts, which may have the only copy of a write. Move only their 'directory' aside, keep their
        'groups', and start them. Then run 'raftctl recover' for each group without a majority.

        """
    }
    return """
      \(record)
      Start the server with the directory \(self.data), and the others with empty ones. Unless they
      have peers, join them again.

      """
  }

  private func json(_ recovery: UnsafeRecovery, _ salvage: Salvage?, isPerformed: Bool) -> String {
    JSONWriter.line { writer in
      writer.member("node_id", recovery.node)
      writer.member("cluster", recovery.cluster)
      writer.member("successor", recovery.successor)
      writer.member("vote", recovery.vote)
      writer.member("last_log_id", recovery.lastLogID)
      writer.member("last", Self.text(recovery.lastLogID))
      writer.member("committed", recovery.committed)
      writer.member("undecided_entries", UInt64(recovery.undecidedCount))
      writer.member("restored") { $0.array(self.restored) { $0.write($1) } }
      if let salvage {
        writer.member("source", salvage.source)
        writer.member("losses") { $0.array(salvage.losses) { $0.write($1) } }
      }
      writer.member("left_behind") { writer in
        writer.array(recovery.leftBehind) { writer, member in writer.write(member.id) }
      }
      writer.member("performed", isPerformed)
    }
  }
}

extension StorageError {
  /// The error for a store that the program was built without.
  package static func missingTrait(_ trait: String, library: String, of program: String) -> Self {
    StorageError(
      .foreign,
      "this \(program) was built without \(trait): install \(library), and build it with 'swift "
        + "build --traits \(trait) --product \(program)'")
  }
}

extension String {
  /// The text as one word of a shell's command line.
  package var quotedForShell: String {
    guard self.isEmpty || !self.allSatisfy({ $0.isLetter || $0.isNumber || "/._-".contains($0) })
    else { return self }
    return "'\(self.map { $0 == "'" ? #"'\''"# : "\($0)" }.joined())'"
  }
}
