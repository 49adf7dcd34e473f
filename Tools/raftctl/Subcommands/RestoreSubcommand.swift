import RaftCommandLine
import RaftConcurrency
import RaftJSON
import RaftService
import RaftServing

/// The subcommand that restores the groups of a backup into running hosts, or replaces one of them.
struct RestoreSubcommand: Equatable, Sendable {
  private let path: String
  private let group: String?
  private let options: OperatorOptions

  init(_ arguments: Arguments) throws(UsageError) {
    self.path = arguments.operands[0]
    self.group = arguments.value("group")
    self.options = try OperatorOptions(arguments)
  }

  /// Restores the groups that do not exist, or that an earlier run has left unfilled.
  func restore() async throws(Failure) -> Report {
    try await self.options.connectToAny { client in
      let kept: [String]
      var count: Int = 1
      let line = ProgressLine()
      defer { line.clear() }
      do {
        kept = try await client.restoreHost(from: self.path, group: self.group) { line.show($0) }
        if self.group == nil, !kept.isEmpty {
          count = try await HostBackupInfo.read(self.path).groups.count
        }
      } catch let error as StorageError {
        throw BackupSubcommand.failure(error)
      }
      let json: String? =
        self.options.format == .json ? JSONWriter.line { $0.member("restored_earlier", kept) } : nil
      let earlier: String =
        "\(counted(kept.count, "group")) had been restored from this backup, and may have later writes"
      guard kept.count < count else {
        let remedy: String = "to go back to the backup again, use --group and --replace"
        return Report(
          output: json ?? "", note: "nothing is restored: \(earlier); \(remedy)", code: .failed)
      }
      let subject: String = self.group.map { "the group '\($0.printable)' is" } ?? "all groups are"
      return Report(
        output: json ?? "\(self.path): \(subject) restored\(kept.isEmpty ? "" : "; " + earlier)\n")
    }
  }

  /// Replaces one group; an interruption discards the unfinished copy.
  func replace(until stop: Promise<ExitCode>) async throws(Failure) -> Report {
    let name: String = try await self.groupToReplace()
    return try await self.options.connectToAny { client in
      let line = ProgressLine()
      defer { line.clear() }
      let work = Task {
        try await client.replaceGroup(name, restoring: self.path) { line.show($0) }
      }
      if await stop.race({ await work.result }) == nil { work.cancel() }
      do { try await work.value } catch let error as StorageError {
        throw BackupSubcommand.failure(error)
      } catch let error as ClusterError where error.kind == .notFound {
        throw Failure(.noMatch, error.message.printable)
      } catch is CancellationError {
        throw Failure(stop.current ?? .interrupted, "interrupted: the group is not replaced")
      }
      guard self.options.format != .json else {
        return Report(output: JSONWriter.line { $0.member("replaced", name) })
      }
      return Report(output: "\(self.path): the group '\(name.printable)' is replaced\n")
    }
  }

  /// The group that is named, or else the only one of the backup.
  private func groupToReplace() async throws(Failure) -> String {
    if let group { return group }
    let backup: HostBackupInfo
    do { backup = try await HostBackupInfo.read(self.path) } catch {
      throw BackupSubcommand.failure(error)
    }
    guard let name = backup.onlyGroup else {
      throw Failure(
        .unusable,
        "--replace overwrites one group, and \(self.path) is not the backup of exactly one: name it "
          + "with --group")
    }
    return name
  }
}
