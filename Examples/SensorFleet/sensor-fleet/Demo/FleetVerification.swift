import RaftCommandLine
import RaftConcurrency
import RaftHTTP
import RaftJSON
import RaftServing
import SensorFleetModel

/// Reads all acknowledged readings back, and compares the servers' histories.
struct FleetVerification: Sendable {
  let rig: LocalFleet
  let ledger: FleetLedger

  /// How many devices are read at the same time.
  private static let concurrency = 16
  private static let listedMax = 10

  /// Checks everything.
  ///
  /// - Throws: ``Failure`` with a list of missing or changed readings.
  func run() async throws(Failure) {
    let start = ContinuousClock.now
    let devices = Guarded(self.ledger.devices[...])
    let losses = Guarded<[String]>([])
    do throws(ClientError) {
      try await runWorkers(count: Self.concurrency) { () async throws(ClientError) in
        while let device = devices.withLock({ $0.popFirst() }) {
          let lost = try await self.check(device)
          losses.withLock { $0 += lost }
        }
      }
    } catch {
      throw Failure(.failed, "readings could not be read back: \(error)")
    }
    let lost = losses.withLock { $0 }
    guard lost.isEmpty else {
      let shown = lost.prefix(Self.listedMax).map { "\n  \($0)" }.joined()
      throw Failure(.failed, "\(counted(lost.count, "acknowledged reading")) lost:\(shown)")
    }
    self.rig.timeline.report(
      "all \(self.ledger.count) acknowledged readings are read back, in "
        + "\(start.duration(to: .now).forPeople)")
  }

  private func check(_ device: String) async throws(ClientError) -> [String] {
    let response = try await self.rig.client.ask(
      .get, "/query?device=\(device.percentEncoded)&from=0&to=9000000000000000")
    var found: [String: [Int64: Double]] = [:]
    var lost: [String] = []
    do throws(JSONError) {
      for (name, samples) in try JSONDocument(response.body).root["values"].members() {
        for sample in try samples.elements() {
          let time = try sample[0].int64()
          let other = found[name, default: [:]].updateValue(try sample[1].double(), forKey: time)
          if other != nil { lost.append("\(device) at \(time), \(name): stored twice") }
        }
      }
    } catch {
      throw .rejected("the response cannot be parsed: \(error)")
    }
    for (time, values) in self.ledger.readings(of: device) {
      for value in values where found[value.name]?[time] != value.value {
        let there = found[value.name]?[time].map { "\($0)" } ?? "nothing"
        lost.append("\(device) at \(time), \(value.name): \(value.value) became \(there)")
      }
    }
    return lost
  }

  /// Compares the histories of all servers: each epoch must be the same everywhere.
  func compareHistories() async throws(Failure) {
    var seen: [String: String] = [:]
    var count = 0
    for server in self.rig.running {
      guard let fleet = await self.rig.client.configuration(of: server.api) else {
        throw Failure(.failed, "server \(server.id) returned no configuration")
      }
      for change in fleet.history {
        let key = "shard \(change.assignment.shard) epoch \(change.assignment.epoch)"
        let text = "log \(change.index): \(change.assignment) (\(change.cause))"
        if let other = seen[key], other != text {
          throw Failure(.failed, "servers disagree on \(key): '\(other)' and '\(text)'")
        }
        if seen.updateValue(text, forKey: key) == nil { count += 1 }
      }
    }
    self.rig.timeline.report(
      "all \(self.rig.running.count) servers have the same \(counted(count, "change")) of "
        + "assignments")
  }
}
