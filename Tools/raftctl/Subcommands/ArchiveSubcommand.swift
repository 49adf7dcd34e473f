import RaftCommandLine
import RaftConcurrency
import RaftHTTPTransport
import RaftJSON
import RaftService
import RaftServing

#if SQLite
import RaftSQLite
#endif

/// The subcommands that check an archived log, and turn it into a backup.
struct ArchiveSubcommand: Equatable, Sendable {
  private let path: String
  private let output: String
  private let point: RestorePoint
  private let group: String?
  private let format: DirectoryOptions.Format

  init(_ arguments: Arguments) throws(UsageError) {
    (self.path, self.output) = (arguments.operands[0], try arguments.outputPath())
    self.group = arguments.value("group")
    self.format = try arguments.choice("format") ?? .table
    self.point = try arguments.point("until", arguments.value("until") ?? "end")
  }

  func replay(until stop: Promise<ExitCode>) async throws(Failure) -> Report {
    #if SQLite
    let shown = Guarded(ContinuousClock.now)
    let result = await stop.race {
      await outcome {
        do {
          return self.report(
            try await LogArchive.replayDatabase(
              self.path, until: self.point, group: self.group, to: self.output
            ) {
              BackupSubcommand.show($0, after: shown)
            })
        } catch let error as ClusterError {
          throw Failure(.failed, error.message.printable)
        } catch let error as StorageError {
          throw BackupSubcommand.failure(error)
        }
      }
    }
    guard let result else { throw Failure(stop.current ?? .interrupted, "interrupted") }
    return try result.get()
    #else
    throw Failure(
      .unusable,
      "this raftctl lacks SQLite: build it with '--traits SQLite'; for a state in memory, the application "
        + "calls LogArchive.replay")
    #endif
  }

  private func report(_ backup: ReplayedBackup) -> Report {
    guard self.format == .json else { return Report(output: "\(self.output): \(backup)\n") }
    let line = JSONWriter.line { writer in
      writer.member("file", self.output)
      writer.member("removed_groups", backup.removedGroups)
      writer.member("stopped_groups", backup.stoppedGroups)
      writer.member("complete_through", backup.completeThrough?.millisecondText)
      writer.member("states") { writer in
        writer.array(backup.states) { writer, state in
          writer.object { writer in
            writer.member("group", state.group)
            writer.member("last_log_index", state.index.rawValue)
            writer.member("time", state.time.millisecondText)
            writer.member("timers", state.timerCount)
            writer.member("effects", state.effectCount)
          }
        }
      }
    }
    return Report(output: line)
  }

  /// Checks an archive, in which the newest state of each group must be no older than `ageMax`, if that is given.
  static func verify(_ path: String, ageMax: Duration? = nil, format: DirectoryOptions.Format)
    async throws(Failure) -> Report
  {
    let archives: [LogArchive]
    do { archives = try await LogArchive.verify(path) } catch {
      throw BackupSubcommand.failure(error)
    }
    let isIntact = archives.allSatisfy(\.faults.isEmpty) && archives.contains { !$0.ranges.isEmpty }
    let lines = archives.map(format == .json ? Self.json : Self.text)
    var report = Report(output: lines.joined(), code: isIntact ? .done : .failed)
    if let ageMax, let note = Self.staleness(of: archives, at: SystemClock().timestamp() - ageMax) {
      report.note = note
      report.code = .failed
    }
    return report
  }

  /// Says what is older than a time in the most recent of the clusters; `nil` if nothing is.
  private static func staleness(of archives: [LogArchive], at limit: Timestamp) -> String? {
    guard let archive = archives.max(by: { $0.newestTime ?? .epoch < $1.newestTime ?? .epoch }),
      let newest = archive.newestTime, newest < limit
    else { return nil }
    let groups: [String] = archive.groups(olderThan: limit)
    let names: [String] = groups.prefix(5).map { "'\($0.printable)'" }
    let others: String = groups.count > names.count ? " and \(groups.count - names.count) more" : ""
    let subject: String = names.isEmpty ? "" : " of " + names.joined(separator: ", ") + others
    return "nothing recent can be restored\(subject): the newest state is of \(newest.dateText)"
  }

  private static func text(_ archive: LogArchive) -> String {
    let ranges = archive.ranges.map { range in
      (range.group.map { "'\($0)': " } ?? (archive.isOfHost ? "the list of groups: " : ""))
        + "\(range)"
    }
    return
      "\(archive.directory): \(ranges.isEmpty ? "nothing can be restored" : "what can be restored")\n"
      + (ranges + archive.faults.map { "fault: \($0)" }).map { "  \($0.printable)\n" }.joined()
  }

  private static func json(_ archive: LogArchive) -> String {
    JSONWriter.line { writer in
      writer.member("directory", archive.directory)
      writer.member("faults", archive.faults)
      writer.member("ranges") { writer in
        writer.array(archive.ranges) { writer, range in
          writer.object { writer in
            writer.member("group", range.group)
            writer.member("first_log_index", range.entries.lowerBound.rawValue)
            writer.member("last_log_index", range.entries.upperBound.rawValue)
            writer.member("since", range.wholeMilliseconds?.lowerBound.millisecondText)
            writer.member("until", range.wholeMilliseconds?.upperBound.millisecondText)
          }
        }
      }
    }
  }
}

extension Arguments {
  /// The option `--max-age`.
  func ageMax() throws(UsageError) -> Duration? {
    guard let text = self.value("max-age") else { return nil }
    guard let age = Duration(spelled: text), age > .zero else {
      throw self.error("--max-age must be a duration such as 10m, not '\(text)'")
    }
    return age
  }

  /// The point in an archive that is the value of an option.
  func point(_ option: String, _ text: String) throws(UsageError) -> RestorePoint {
    do { return try RestorePoint(text) } catch {
      throw self.error("--\(option): \((error as? ClusterError)?.message ?? "\(error)")")
    }
  }
}
