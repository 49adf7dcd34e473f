import RaftCommandLine
import RaftHTTP
import RaftServing

/// The subcommand that writes readings as a table.
struct ExportSubcommand: Equatable, Sendable {
  /// The devices; empty for all of the list.
  let devices: [String]
  let list: DeviceList
  let from: Int64
  /// The end, exclusive.
  let end: Int64
  /// The file; `nil` for standard output.
  let path: String?
  let options: ClientOptions

  /// A time after all readings.
  private static let farthest: Int64 = 9_000_000_000_000_000

  init(_ arguments: Arguments) throws(UsageError) {
    self.devices = arguments.operands.map(\.withPlainSpaces)
    var list = DeviceList()
    list.prefix = arguments.value("prefix") ?? ""
    self.list = list
    guard self.devices.isEmpty || list.prefix.isEmpty else {
      throw arguments.error(
        "--prefix chooses devices, and so does '\(self.devices[0])': choose one")
    }
    do throws(FieldError) {
      for device in self.devices { try Reading.check(name: device, of: "DEVICE") }
      var times = try TimestampReader { arguments.value($0) }
      times.allowsEarly = true
      self.from =
        try arguments.value("from").map { text throws(FieldError) in
          try times.milliseconds(text, of: "--from")
        } ?? 0
      self.end =
        try arguments.value("to").map { text throws(FieldError) in
          try times.milliseconds(text, of: "--to")
        } ?? Self.farthest
    } catch {
      throw arguments.error("\(error)")
    }
    guard self.from < self.end else { throw arguments.error("--to is not after --from") }
    self.path = arguments.value("out")
    self.options = try ClientOptions(arguments)
  }

  func perform() async throws(Failure) -> Report {
    let sink = try TableSink(self.path)
    return try await self.options.withClient { client in
      try sink.write(ExportTable.headRow)
      var tally = Tally()
      var gap: Report?
      if self.devices.isEmpty {
        gap = try await client.forEachDevice(of: self.list) { device in
          tally.devices += 1
          // Devices without a reading in the window need no request.
          if device.first < self.end, device.last >= self.from {
            try await self.write(device.device, of: client, to: sink, &tally)
          }
          return !sink.isClosed
        }
      } else {
        for device in self.devices {
          tally.devices += 1
          try await self.write(device, of: client, to: sink, &tally)
        }
      }
      tally.progress.clear()
      guard tally.devices > 0 else { return gap ?? self.list.nothingFound }
      var report = gap ?? Report()
      if let path = try sink.finish(suffix: gap == nil ? "" : ".incomplete") {
        report.output =
          "\(counted(tally.numbers, "number")) of \(counted(tally.devices, "device")) "
          + "written to \(path)\n"
      }
      return report
    }
  }

  /// How much is written.
  private struct Tally {
    let progress = ProgressLine()
    var devices = 0
    var numbers = 0
  }

  /// Writes the readings of a device, piece by piece.
  private func write(
    _ device: String, of client: FleetClient, to sink: TableSink, _ tally: inout Tally
  ) async throws {
    var next: Int64? = self.from
    while let start = next, !sink.isClosed {
      let piece = try await client.piece(of: device, from: start, upTo: self.end)
      var text = ""
      var (time, instant) = (Int64(-1), "")
      for sample in piece.samples {
        if sample.time != time {
          (time, instant) = (sample.time, TimestampText.of(sample.time, fraction: .always))
        }
        text += ExportTable.row(time: instant, device: device, name: sample.name, sample.value)
      }
      try sink.write(text)
      tally.numbers += piece.samples.count
      if Output.isTerminal {
        let (numbers, devices) = (tally.numbers, tally.devices)
        tally.progress.show("\(numbers) numbers of \(devices) devices written")
      }
      next = piece.next
    }
  }
}
