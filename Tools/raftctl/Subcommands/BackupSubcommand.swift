import RaftCommandLine
import RaftConcurrency
import RaftHTTPTransport
import RaftJSON
import RaftService
import RaftServing

/// The subcommands that take and check backups.
struct BackupSubcommand: Equatable, Sendable {
  private let path: String
  private let isLocal: Bool
  private let format: DirectoryOptions.Format

  init(_ arguments: Arguments) throws(UsageError) {
    self.path = arguments.operands[0]
    self.isLocal = arguments.has("local")
    self.format = try arguments.choice("format") ?? .table
  }

  func take(_ options: OperatorOptions, until stop: Promise<ExitCode>) async throws(Failure)
    -> Report
  {
    try await options.connect { client in
      let shown = Guarded(ContinuousClock.now)
      let result = await stop.race {
        await outcome {
          do {
            return try await client(options.servers[0]).backUp(
              to: self.path, consistency: self.isLocal ? .local : .linearizable
            ) { Self.show($0, after: shown) }
          } catch let error as ClusterError {
            let isMajorityNeeded = !self.isLocal && error.message.contains("no leader")
            throw Failure(
              .failed, error.message + (isMajorityNeeded ? "; --local needs no majority" : ""))
          }
        }
      }
      guard let result else { throw Failure(stop.current ?? .interrupted, "interrupted") }
      return self.report(try result.get())
    }
  }

  func verify(extractingTo output: String? = nil) async throws(Failure) -> Report {
    do {
      guard let output else { return self.report(try await BackupInfo.verify(self.path)) }
      return self.report(try await BackupInfo.extractState(of: self.path, to: output))
    } catch {
      throw Failure([.missing, .foreign].contains(error.kind) ? .unusable : .failed, error.message)
    }
  }

  /// Writes the progress once a second, and at the end.
  private static func show(
    _ progress: BackupProgress, after shown: Guarded<ContinuousClock.Instant>
  ) {
    let isEnd = progress.byteCount == progress.totalByteCount
    guard isEnd || shown.withLock({ $0 }) + .seconds(1) <= .now else { return }
    shown.withLock { $0 = .now }
    Output.writeError(
      "\(progress.byteCount) of \(progress.totalByteCount) bytes (\(Int(progress.fraction * 100))%)"
        + (Output.isTerminal && !isEnd ? "\r" : "\n"))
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
