/// A query whose result shows both which query it belongs to, and which state it has read.
package struct Probe: Codable, Hashable, Sendable, CustomStringConvertible {
  enum Form: String, Codable, CaseIterable {
    case plain
    /// It throws its ``Failure``.
    case failing
    /// Its result is too long for the reply to a batch, so the client must fetch it.
    case large
  }

  /// What a probe has read.
  package struct Reading: Codable, Sendable {
    var probe: Probe
    var entries: [JournalEntry]
    var padding: String
  }

  /// The declared error of a probe; it has a reading too, and so gets the checks of a result.
  struct Failure: Error, Codable {
    let reading: Reading
  }

  /// It reads the journal from the entry with this number on.
  let first: Int
  /// Distinguishes probes that read the same.
  let label: Int
  let form: Form

  package var description: String { "\(self.form) query \(self.label) from #\(self.first)" }

  var padding: String {
    self.form == .large ? String(repeating: "\(self.label % 10)", count: 64 << 10) : ""
  }

  /// Returns or throws the reading of these entries.
  func result(with entries: [JournalEntry]) throws(Failure) -> Reading {
    let reading = Reading(probe: self, entries: entries, padding: self.padding)
    guard self.form != .failing else { throw Failure(reading: reading) }
    return reading
  }
}

extension JournalHistory {
  /// Checks the outcome of a probe at the time of its return, and notes what later requests must see.
  ///
  /// - Parameter seen: The value of ``highestSeen`` at its call.
  mutating func receive(
    _ outcome: Result<Probe.Reading, Probe.Failure>, of probe: Probe, calledAfter seen: Int
  ) {
    let reading: Probe.Reading
    let isFailure: Bool
    switch outcome {
    case .success(let result):
      reading = result
      isFailure = false
    case .failure(let failure):
      reading = failure.reading
      isFailure = true
    }
    let last: Int = reading.entries.last?.number ?? 0
    if reading.probe != probe {
      self.errors.append("wrong result: \(probe) has that of \(reading.probe)")
    } else if isFailure != (probe.form == .failing) {
      self.errors.append("wrong result: \(probe) has \(isFailure ? "an" : "no") error")
    } else if reading.padding != probe.padding
      || !zip(reading.entries, probe.first...).allSatisfy({ $0.number == $1 })
    {
      self.errors.append("wrong result: that of \(probe) is incomplete")
    } else if last < seen {
      self.errors.append("not linearizable: \(probe) lacks #\(seen)")
    } else if let early = reading.entries.first(where: { self.writes[$0.write] == nil }) {
      self.errors.append("not linearizable: \(probe) has \(early), which was not yet called")
    }
    self.reads.formUnion(reading.entries)
    self.highestSeen = max(self.highestSeen, last)
  }
}
