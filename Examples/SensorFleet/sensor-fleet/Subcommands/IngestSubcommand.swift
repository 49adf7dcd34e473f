import RaftCommandLine
import RaftConcurrency
import RaftHTTP
import RaftServing

/// The subcommand that stores the rows of a table.
struct IngestSubcommand: Equatable, Sendable {
  let path: String
  let reading: ReadingOptions
  let batch: Int
  let concurrency: Int
  /// Whether nothing is stored.
  let isTrial: Bool
  let options: ClientOptions

  init(_ arguments: Arguments) throws(UsageError) {
    self.path = arguments.operands[0]
    do throws(FieldError) {
      self.reading = try ReadingOptions { arguments.value($0) }
    } catch {
      throw arguments.error("--\(error)")
    }
    self.batch = try arguments.number("batch", in: 1...100_000) ?? 500
    self.concurrency = try arguments.number("concurrency", in: 1...256) ?? 8
    self.isTrial = arguments.has("dry-run")
    self.options = try ClientOptions(arguments)
  }

  func perform() async throws(Failure) -> Report {
    let table = try openReadings(ByteSource(self.path), self.reading)
    let progress = ProgressLine()
    var rejections = Rejections()
    var similar = SimilarNames()
    var end: Failure?
    func next() -> [Reading]? {
      do throws(Failure) {
        guard let (readings, rejected) = try table.next(self.batch) else { return nil }
        rejections.add(rejected)
        similar.take(readings)
        return readings
      } catch {
        // What comes before a position that cannot be read is stored.
        end = error
        return nil
      }
    }
    func show(_ count: Int, _ subcommand: String) {
      let part = table.percent.map { ", \($0) % read" } ?? ""
      guard Output.isTerminal else { return }
      progress.show("\(count) readings \(subcommand)\(part)")
    }
    if self.isTrial {
      var trial = TrialReport(table)
      while let readings = next() {
        trial.take(readings)
        show(trial.count, "understood")
      }
      progress.clear()
      return Self.report(trial.text + similar.text, table, rejections, end)
    }
    let start = ContinuousClock.now
    let upload = self
    return try await self.options.withClient { client in
      let send = OrderedUpload(batch: upload.batch, lanes: upload.concurrency) {
        try await client.store($0)
      }
      let tally = try await send(next) { show($0.stored, "stored") }
      progress.clear()
      let seconds = start.duration(to: .now) / .seconds(1)
      var report = Self.report(
        "\(counted(tally.stored, "reading")) stored in \(seconds.rounded(to: 1)) s, "
          + "\(Int(Double(tally.stored) / max(seconds, 0.001))) a second\n" + similar.text,
        table, rejections, end)
      if tally.expired > 0 {
        report.output +=
          "\(counted(tally.expired, "reading")) rejected: older than the fleet keeps readings; "
          + "'sensor-fleet keep' sets that time\n"
        if report.code == .done { report.code = .noMatch }
      }
      if tally.missing > 0 {
        report.note =
          "of \(counted(tally.missing, "reading")) it is not known if they are stored: ingest again"
        report.code = .outcomeUnknown
      }
      return report
    }
  }

  private static func report(
    _ result: String, _ file: any ReadingsFile, _ rejections: Rejections, _ end: Failure?
  ) -> Report {
    var report = Report(output: result + file.replacements.text)
    if file.replacements.mergesSeries || file.replacements.mergesTimes { report.code = .noMatch }
    let leftOut = file.leftOut
    if !leftOut.lines.isEmpty {
      report.output += "left out:\n" + leftOut.lines.map { "  \($0)\n" }.joined()
    }
    if rejections.count > 0 {
      report.output += rejections.text
      report.code = .noMatch
    }
    if let end {
      report.note = "\(end); the rest was not read"
      report.code = end.code
    }
    return report
  }
}
