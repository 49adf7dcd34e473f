import SensorFleetModel
import Testing

@testable import sensor_fleet

@Suite("Many requests at once, and the order of a device's readings")
struct OrderedUploadTests {
  /// A server whose responses come in another order than the requests.
  private actor Server {
    private(set) var values: [String: [Double]] = [:]
    private(set) var overlaps = 0
    private var underWay: Set<String> = []

    func store(_ readings: [Reading]) async {
      let devices = Set(readings.map(\.device))
      if !self.underWay.isDisjoint(with: devices) { self.overlaps += 1 }
      self.underWay.formUnion(devices)
      for _ in 0..<Int(readings[0].values[0].value) % 9 { await Task.yield() }
      self.underWay.subtract(devices)
      for reading in readings {
        self.values[reading.device, default: []].append(reading.values[0].value)
      }
    }
  }

  @Test("A later reading of a device is never sent before an earlier one", arguments: 1...6)
  func order(seed: UInt64) async throws {
    let count = 3000
    let readings = (0..<count).map { number in
      Reading(
        "device-\(StableHash.of(seed, UInt64(number)) % 12)", at: 1_700_000_000_000,
        ["v": Double(number)])
    }
    let server = Server()
    let upload = OrderedUpload(batch: 7, lanes: 4) { readings in
      await server.store(readings)
      return StoredReadings(missing: Array(readings.dropFirst(6)))
    }
    var rest = readings[...]
    let tally = try await upload {
      defer { rest = rest.dropFirst(50) }
      return rest.isEmpty ? nil : Array(rest.prefix(50))
    }
    let values = await server.values
    #expect(await server.overlaps == 0)
    #expect(values.values.allSatisfy { $0 == $0.sorted() })
    #expect(values.values.reduce(0) { $0 + $1.count } == count)
    #expect(tally.stored + tally.missing == count)
    #expect(tally.missing > 400)
  }
}
