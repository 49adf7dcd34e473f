import RaftCommandLine
import RaftConcurrency
import SensorFleetModel

/// Batches of readings, generated or from a table.
final class ReadingSource: Sendable {
  private enum Kind {
    case made(next: Int)
    case table([[Reading]])
  }

  /// The time of the first generated readings.
  static let start: Int64 = 1_700_000_000_000

  private let state: Guarded<Kind>
  private let seed: UInt64
  private let deviceCount: Int
  private let batch: Int

  /// Generates readings from a seed.
  init(seed: UInt64, devices: Int, batch: Int) {
    self.seed = seed
    self.deviceCount = devices
    self.batch = batch
    self.state = Guarded(.made(next: 0))
  }

  /// Uses the rows of a table.
  ///
  /// - Throws: ``Failure`` if it cannot be read.
  init(csv path: String, batch: Int, timeline: Timeline) throws(Failure) {
    self.seed = 0
    self.deviceCount = 0
    self.batch = batch
    let table = try openReadings(ByteSource(path), ReadingOptions())
    var batches: [[Reading]] = []
    var rejected = 0
    while let (readings, errors) = try table.next(batch) {
      batches.append(readings)
      for error in errors.prefix(max(0, 3 - rejected)) { timeline.report("rejected: \(error)") }
      rejected += errors.count
    }
    timeline.report(
      "\(counted(batches.reduce(0) { $0 + $1.count }, "row")) to send, \(rejected) rejected")
    self.state = Guarded(.table(batches.reversed()))
  }

  /// Whether the readings come from a table, which has an end.
  var isTable: Bool {
    self.state.withLock { kind in
      if case .table = kind { true } else { false }
    }
  }

  /// Whether all batches were taken.
  var isAtEnd: Bool {
    self.state.withLock { kind in
      if case .table(let batches) = kind { batches.isEmpty } else { false }
    }
  }

  /// The next batch; `nil` at the end of a table.
  func next() -> [Reading]? {
    self.state.withLock { kind in
      switch kind {
      case .table(var batches):
        let batch = batches.popLast()
        kind = .table(batches)
        return batch
      case .made(let number):
        kind = .made(next: number + 1)
        return self.made(number)
      }
    }
  }

  private func made(_ number: Int) -> [Reading] {
    let device = "device-\(number % self.deviceCount)"
    let round = number / self.deviceCount
    return (0..<self.batch).map { index in
      let time = round * self.batch + index
      let noise = StableHash.of(self.seed ^ UInt64(number % self.deviceCount), UInt64(time))
      return Reading(
        device: device, time: Self.start + Int64(time) * 1000,
        values: [
          .init(name: "temperature", value: 15 + Double(noise % 2000) / 100),
          .init(name: "battery", value: 2 + Double(noise / 2000 % 100) / 100),
        ])
    }
  }
}
