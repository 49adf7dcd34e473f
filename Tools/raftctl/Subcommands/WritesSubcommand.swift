import RaftCommandLine
import RaftJSON
import RaftService
import RaftServing

/// The subcommand that lists the writes in an archived log.
struct WritesSubcommand: Equatable, Sendable {
  /// Nobody reads the rest of the list.
  private struct ClosedOutput: Error {}

  /// How many gaps and faults are named.
  private static let notesMax: Int = 20

  private let path: String
  private let since: Timestamp
  private let until: Timestamp?
  private let group: String?
  private let format: DirectoryOptions.Format

  init(_ arguments: Arguments) throws(UsageError) {
    guard case .time(let since) = try arguments.point("since", arguments.required("since")) else {
      throw arguments.error("--since must be a time, such as '2027-01-02 09:30:00Z' or '10m ago'")
    }
    switch try arguments.point("until", arguments.value("until") ?? "end") {
    case .time(let until) where until < since: throw arguments.error("--since is after --until")
    case .time(let until): self.until = until
    case .end: self.until = nil
    case .index: throw arguments.error("--until must be a time or 'end'")
    }
    self.path = arguments.operands[0]
    self.since = since
    self.group = arguments.value("group")
    self.format = try arguments.choice("format") ?? .table
  }

  /// Prints the writes while it reads them.
  func list(
    to output: (String) -> Void = { Output.write($0) },
    notes: (String) -> Void = { Output.writeError($0) }
  ) async throws(Failure) -> Report {
    var text: String = ""
    var isEmpty: Bool = true
    let coverage: ArchiveCoverage
    do {
      defer { output(text) }
      coverage = try await LogArchive.forEachWrite(
        in: self.path, since: self.since, until: self.until, group: self.group
      ) { write in
        if isEmpty, self.format == .table { text = Self.heading(hasGroups: write.group != nil) }
        isEmpty = false
        text += self.format == .json ? Self.json(write) : Self.row(write)
        guard text.utf8.count >= 1 << 16 else { return }
        output(text)
        text = ""
        if Output.isClosed { throw ClosedOutput() }
      }
    } catch is ClosedOutput {
      return Report()
    } catch let error as ClusterError {
      throw Failure(error.kind == .notFound ? .noMatch : .unusable, error.message.printable)
    } catch let error as StorageError {
      throw BackupSubcommand.failure(error)
    } catch {
      throw Failure(.failed, "\(error)")
    }
    for line in Self.notes(on: coverage) { notes(line.printable + "\n") }
    return Report(
      note: isEmpty ? "the archive has no write in that range" : nil,
      code: coverage.faults.isEmpty ? .done : .failed)
  }

  private static func notes(on coverage: ArchiveCoverage) -> [String] {
    var all: [String] = coverage.faults.map { "fault: \($0)" }
    all += coverage.missingGroups.map { "gap: '\($0)': the archive has nothing of this group" }
    all += coverage.gaps.map { "gap: \($0)" }
    var lines: [String] = Array(all.prefix(Self.notesMax))
    if all.count > lines.count {
      lines.append("\(all.count - lines.count) more gaps or faults: see 'raftctl backup verify'")
    }
    if let time = coverage.completeThrough, time != .epoch {
      lines.append("the archive has all writes only through \(time.millisecondText)")
    }
    return lines
  }

  private static func heading(hasGroups: Bool) -> String {
    Self.columns(
      time: "time", group: hasGroups ? "group" : nil, entry: "entry", bytes: "bytes",
      point: "point before", operation: "operation")
  }

  private static func row(_ write: ArchivedWrite) -> String {
    let name: String? = write.operation?.printable
    let unnamed: String = write.count == 1 ? "(1 write)" : "(\(write.count) writes)"
    let operation: String =
      switch write.kind {
      case .command: name ?? unnamed
      case .timer: write.count == 1 ? "(1 timer)" : "(\(write.count) timers)"
      case .coordination: "(lock or configuration)"
      case .group: "(\(name ?? "change") the group)"
      }
    return Self.columns(
      time: write.time.millisecondText, group: write.group?.printable,
      entry: write.index.map { "\($0)" } ?? "-", bytes: "\(write.byteCount)",
      point: "\(write.pointBefore)", operation: operation)
  }

  private static func columns(
    time: String, group: String?, entry: String, bytes: String, point: String, operation: String
  ) -> String {
    func fill(_ text: String, to width: Int) -> String {
      String(repeating: " ", count: max(0, width - text.count))
    }
    let cells: [String?] = [
      time + fill(time, to: 24), group.map { $0 + fill($0, to: 12) }, fill(entry, to: 8) + entry,
      fill(bytes, to: 8) + bytes, point + fill(point, to: 30), operation,
    ]
    return cells.compactMap(\.self).joined(separator: "  ") + "\n"
  }

  private static func json(_ write: ArchivedWrite) -> String {
    JSONWriter.line { writer in
      writer.member("time", RestorePoint.time(write.time).description)
      writer.member("group", write.group)
      writer.member("log_index", write.index?.rawValue)
      writer.member("bytes", write.byteCount)
      writer.member("point_before", write.pointBefore.description)
      writer.member("kind", write.kind.rawValue)
      writer.member("operation", write.operation)
      writer.member("writes", write.count)
    }
  }
}
