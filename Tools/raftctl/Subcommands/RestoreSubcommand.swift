import RaftCommandLine
import RaftConcurrency
import RaftJSON
import RaftService
import RaftServing

/// The subcommand that restores the groups of a backup into running hosts, or replaces one of them.
struct RestoreSubcommand: Equatable, Sendable {
  private let path: String
  private let group: String?
  private let resumes: Bool
  private let options: OperatorOptions

  init(_ arguments: Arguments) throws(UsageError) {
    self.path = arguments.operands[0]
    self.group = arguments.value("group")
    self.resumes = arguments.has("resume")
    self.options = try OperatorOptions(arguments)
  }

  /// Restores the groups that do not exist, or that an earlier run has left unfilled.
  func restore() async throws(Failure) -> Report {
    try await self.options.connect { connect in
      let address: String = await self.options.chooseServer(connect)
      let client: OperatorClient = connect(address)
      let kept: [String]
      let names: [String]
      let line = ProgressLine()
      defer { line.clear() }
      do {
        kept = try await client.restoreHost(from: self.path, group: self.group) { line.show($0) }
        if let group = self.group {
          names = [group]
        } else {
          names = try await HostBackupInfo.read(self.path).groups.map(\.name)
        }
      } catch let error as StorageError {
        throw BackupSubcommand.failure(error)
      }
      let json: String? =
        self.options.format == .json ? JSONWriter.line { $0.member("restored_earlier", kept) } : nil
      let earlier: String =
        "\(counted(kept.count, "group")) had been restored from this backup, and may have later writes"
      guard kept.count < names.count else {
        let remedy: String = "to go back to the backup again, use --group and --replace"
        return Report(
          output: json ?? "", note: "nothing is restored: \(earlier); \(remedy)", code: .failed)
      }
      let subject: String = self.group.map { "the group '\($0.printable)' is" } ?? "all groups are"
      return self.report(
        json ?? "\(self.path): \(subject) restored\(kept.isEmpty ? "" : "; " + earlier)\n",
        holds: await self.settleHolds(of: names, at: address, connect))
    }
  }

  /// Replaces one group; an interruption discards the unfinished copy.
  func replace(until stop: Promise<ExitCode>) async throws(Failure) -> Report {
    let name: String = try await self.groupToReplace()
    return try await self.options.connect { connect in
      let line = ProgressLine()
      defer { line.clear() }
      let work = Task { try await self.replace(name, connect) { line.show($0) } }
      if await stop.race({ await work.result }) == nil { work.cancel() }
      let address: String
      do { address = try await work.value } catch let error as StorageError {
        throw BackupSubcommand.failure(error)
      } catch let error as ClusterError where error.kind == .notFound {
        throw Failure(.noMatch, error.message.printable)
      } catch is CancellationError {
        throw Failure(stop.current ?? .interrupted, "interrupted: the group is not replaced")
      }
      return self.report(
        self.options.format == .json
          ? JSONWriter.line { $0.member("replaced", name) }
          : "\(self.path): the group '\(name.printable)' is replaced\n",
        holds: await self.settleHolds(of: [name], at: address, connect))
    }
  }

  /// Replaces the group through one host, and through another if that one fails while the group is unchanged.
  ///
  /// - Returns: The address of the host that has done it.
  private func replace(
    _ name: String, _ connect: @escaping GroupChoice.Connect,
    progress: @escaping @Sendable (String) -> Void
  ) async throws -> String {
    var failed: Set<String> = []
    var address: String = await self.options.chooseServer(connect)
    while true {
      do {
        try await connect(address).replaceGroup(name, restoring: self.path, progress: progress)
        return address
      } catch let error as ClusterError where error.kind == .unavailable {
        guard (try? await connect(address).status()) == nil else { throw error }
        failed.insert(address)
        address = await self.options.chooseServer(connect)
        guard !failed.contains(address) else { throw error }
      }
    }
  }

  /// A hold that remains is a failure only if the restore was to resume.
  private func report(_ output: String, holds note: String?) -> Report {
    Report(output: output, note: note, code: self.resumes && note != nil ? .failed : .done)
  }

  /// Resumes the restored groups if that is wanted, and returns a note on those that may still be held.
  private func settleHolds(
    of names: [String], at address: String, _ connect: @escaping GroupChoice.Connect
  ) async -> String? {
    let held: [String] = await GroupChoice.map(names) { name in
      do throws(ClusterError) {
        let holds: HoldSummary? = try await GroupChoice.ask(at: address, connect) {
          client throws(ClusterError) in
          let holds: HoldSummary? = try await client.effects(in: name, limit: 0).holds
          guard self.resumes, holds?.isAfterRestore == true else { return holds }
          return try await client.setEffects(paused: false, queue: nil, in: name)
        }.value
        return holds?.isAfterRestore == true ? name : nil
      } catch {
        // A machine that is no application has neither effects nor timers, and an older server holds none.
        return error.kind == .unsupported ? nil : name
      }
    }
    guard let first = held.first else { return nil }
    let subject: String =
      held.count == 1 ? "the group '\(first.printable)'" : "\(held.count) groups"
    let choice: String = held.count == 1 ? "--group \(first.printable)" : "--all-groups"
    return "effects and timers are held in \(subject): compare the state with the outside world, "
      + "then run 'raftctl effects resume \(address) \(choice)'"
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
