extension FlightRecorder {
  /// Starts the recorder that the node's configuration asks for; `nil` if it asks for none.
  ///
  /// - Throws: ``StorageError`` if the file cannot be used.
  static func start(
    for core: RaftCore, _ engine: Engine, _ incarnation: Incarnation, at instant: Instant,
    _ time: Timestamp
  ) throws(StorageError) -> FlightRecorder? {
    let capacity = core.configuration.flightRecords
    guard capacity > 0, core.hosting == nil else { return nil }
    let opened: FlightFile.Opened
    if let path = core.configuration.flightRecording {
      opened = try FlightFile.open(path, capacity: capacity, node: core.id)
    } else {
      opened = FlightFile.Opened(mapping: try FlightMapping(capacity: capacity))
    }
    return FlightRecorder(
      opened.mapping,
      header: FlightHeader(
        capacity: capacity, node: core.id, incarnation: incarnation, startInstant: instant,
        startTime: time),
      after: opened.last, before: opened.clockOffset, engine: engine)
  }
}

extension FlightMapping {
  /// A group's recording, oldest record first, without a step that has not ended and without
  /// records that are replaced meanwhile.
  func bytes(of group: UInt64 = 0) -> [UInt8] {
    func sequence(in slot: Int) -> UInt64 { self.word(at: self.index(ofSlot: slot)) }
    // The writer may overtake a scan, so only the second one surely finds all up to the first's newest.
    let newest = (0..<self.capacity).lazy.map(sequence).max() ?? 0
    let slots = (0..<self.capacity).map { (sequence: sequence(in: $0), slot: $0) }
      .filter { $0.sequence > 0 && $0.sequence <= newest }
    // From the newest to the oldest, so that those which are replaced meanwhile leave no gap.
    var copies: [[UInt64]] = []
    for (sequence, slot) in slots.sorted(by: >) {
      let words = self.words(
        from: self.index(ofSlot: slot), count: FlightLayout.recordWords)
      guard words[FlightLayout.Record.sequence] == sequence,
        words[FlightLayout.Record.kind] >> FlightLayout.Record.groupShift == group,
        let record = FlightRecord(words[...]), record.state != nil || sequence != newest
      else { continue }
      copies.append(words)
    }
    var page = self.words(from: 0, count: FlightLayout.headerWords)
    if let header = try? FlightHeader(page[...]) {
      let own = FlightHeader(
        capacity: max(copies.count, 1), node: header.node, incarnation: header.incarnation,
        startInstant: header.startInstant, startTime: header.startTime)
      for copy in FlightLayout.Header.copies {
        for (index, word) in own.words.prefix(FlightLayout.Header.cluster).enumerated() {
          page[copy + index] = word
        }
      }
    }
    let all = page + copies.reversed().joined()
    return all.withUnsafeBytes { Array($0) }
  }
}
