import RaftCommandLine
import RaftConcurrency
import RaftHTTPTransport
import RaftJSON
import RaftPlatform
import RaftService
import RaftServing

/// The subcommands that take and check backups.
struct BackupSubcommand: Equatable, Sendable {
  private let path: String
  private let consistency: ReadConsistency
  private let format: DirectoryOptions.Format
  private let ageMax: Duration?

  init(_ arguments: Arguments) throws(UsageError) {
    self.path = arguments.operands[0]
    // Either is more likely a word that was left out.
    if arguments.isLastOperandImplied, arguments.subcommand == "backup" {
      guard self.path == "-" || access(self.path, F_OK) != 0 else {
        throw arguments.error(
          "\(self.path) exists: give ADDR to replace it, or use 'backup verify'")
      }
      let first = String(self.path.prefix { $0 != "," })
      guard self.path.contains("/") || (try? arguments.address(first, of: "FILE")) == nil else {
        throw arguments.error("FILE is missing")
      }
    }
    self.consistency = arguments.has("local") ? .local : .linearizable
    self.format = try arguments.choice("format") ?? .table
    self.ageMax = try arguments.ageMax()
  }

  func take(_ options: OperatorOptions, until stop: Promise<ExitCode>) async throws(Failure)
    -> Report
  {
    try await options.connectToAny { client in
      let shown = Guarded(ContinuousClock.now)
      let result = await stop.race {
        await outcome {
          do {
            guard self.path != "-" else { return try await self.stream(from: client, shown) }
            let line = ProgressLine()
            defer { line.clear() }
            let info = try await client.backUpHost(to: self.path, consistency: self.consistency) {
              line.show($0)
            }
            if let info { return self.report(info, listingGroups: false) }
            return self.report(
              try await client.backUp(to: self.path, consistency: self.consistency) {
                Self.show($0, after: shown)
              })
          } catch let error as ClusterError {
            let isMajorityNeeded = self.consistency != .local && error.cause == .noLeader
            throw Failure(
              .failed,
              error.message.printable + (isMajorityNeeded ? "; --local needs no majority" : ""))
          }
        }
      }
      guard let result else { throw Failure(stop.current ?? .interrupted, "interrupted") }
      return try result.get()
    }
  }

  /// Writes the backup to standard output, so that it needs no space here.
  private func stream(from client: OperatorClient, _ shown: Guarded<ContinuousClock.Instant>)
    async throws -> Report
  {
    guard isatty(STDOUT_FILENO) == 0 else {
      throw Failure(.unusable, "standard output is a terminal: redirect it, or name a file")
    }
    guard try await !client.isHost else {
      throw Failure(.unusable, "the backup of a host is a directory: give a path instead of '-'")
    }
    try await client.streamBackup(consistency: self.consistency) { piece, progress in
      try Output.write(bytes: piece)
      Self.show(progress, after: shown)
    }
    return Report(note: "check the copy with 'raftctl backup verify'")
  }

  /// An interruption removes the unfinished copy.
  func extract(to output: String, until stop: Promise<ExitCode>) async throws(Failure) -> Report {
    let result = await stop.race { () -> Result<Report, Failure> in
      do throws(Failure) { return .success(try await self.verify(extractingTo: output)) } catch {
        return .failure(error)
      }
    }
    guard let result else { throw Failure(stop.current ?? .interrupted, "interrupted") }
    return try result.get()
  }

  func verify(extractingTo output: String? = nil) async throws(Failure) -> Report {
    if output == nil, (try? await LogArchive.directories(at: self.path)) != nil {
      return try await ArchiveSubcommand.verify(self.path, ageMax: self.ageMax, format: self.format)
    }
    guard self.ageMax == nil else {
      throw Failure(
        .unusable, "\(self.path) is not a directory of a schedule with a backup or a log")
    }
    let isHost = await HostBackupInfo.isDirectory(self.path)
    guard !isHost || output == nil else {
      throw Failure(
        .unusable, "\(self.path) is a directory: 'backup verify' names the file of each group")
    }
    do {
      if isHost {
        return self.report(try await HostBackupInfo.verify(self.path), listingGroups: true)
      }
      guard let output else { return self.report(try await BackupInfo.verify(self.path)) }
      return self.report(try await BackupInfo.extractState(of: self.path, to: output))
    } catch {
      throw Self.failure(error)
    }
  }

  static func failure(_ error: StorageError) -> Failure {
    Failure([.missing, .foreign].contains(error.kind) ? .unusable : .failed, error.message)
  }

  /// Writes the progress once a second, and at the end.
  static func show(
    _ progress: BackupProgress, after shown: Guarded<ContinuousClock.Instant>
  ) {
    let isEnd = progress.byteCount == progress.totalByteCount
    guard isEnd || shown.withLock({ $0 }) + .seconds(1) <= .now else { return }
    shown.withLock { $0 = .now }
    Output.writeError(
      "\(progress.byteCount) of \(progress.totalByteCount) bytes (\(Int(progress.fraction * 100))%)"
        + (Output.isTerminal && !isEnd ? "\r" : "\n"))
  }

  private func report(_ info: HostBackupInfo, listingGroups: Bool) -> Report {
    guard self.format == .json else {
      let lines = info.groups.map {
        "\($0.file): \($0.backup.byteCount) bytes of '\($0.name.printable)'\n"
      }
      return Report(output: "\(self.path): \(info)\n" + (listingGroups ? lines.joined() : ""))
    }
    let line = JSONWriter.line { writer in
      writer.member("file", self.path)
      writer.member("cluster", info.cluster?.description)
      writer.member("node", info.node)
      writer.member("created_at", "\(info.createdAt)")
      writer.member("local", info.groups.contains(where: \.backup.isLocal))
      writer.member("machine_version", info.machineVersion)
      writer.member("bytes", info.byteCount)
      writer.member("groups") { writer in
        writer.array(info.groups) { writer, group in
          writer.object { writer in
            writer.member("name", group.name)
            writer.member("file", group.file)
            writer.member("last_log_index", group.backup.lastLogID.index.rawValue)
            writer.member("bytes", group.backup.byteCount)
          }
        }
      }
    }
    return Report(output: line)
  }

  private func report(_ info: BackupInfo) -> Report {
    guard self.format == .json else { return Report(output: "\(self.path): \(info)\n") }
    let line = JSONWriter.line { writer in
      writer.member("file", self.path)
      writer.member("cluster", info.cluster?.description)
      writer.member("node", info.node)
      writer.member("created_at", "\(info.createdAt)")
      writer.member("last_log_index", info.lastLogID.index.rawValue)
      writer.member("local", info.isLocal)
      if let count = info.unappliedCount { writer.member("unapplied_entries", UInt64(count)) }
      writer.member("machine", info.machine)
      writer.member("machine_version", info.machineVersion)
      writer.member("bytes", info.byteCount)
      writer.member("checksum", String(info.checksum, radix: 16))
    }
    return Report(output: line)
  }
}
