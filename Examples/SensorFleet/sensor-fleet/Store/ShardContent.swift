/// What a shard holds at one instant, to be read on any thread.
struct ShardContent: Sendable {
  /// Old records on the disk, in their order.
  let blocks: [StoredBlock]
  /// The blocks of the records behind them.
  let payloads: [[UInt8]]
  /// Values before this time count as forgotten, also where a block still has them.
  var expiry = Int64.min

  /// The times whose values are not forgotten.
  var keptTimes: Range<Int64> { self.expiry..<Int64.max }

  /// A record with values.
  struct Record {
    /// Its index among the blocks and then the payloads.
    let index: Int
    /// None of the values that matter is earlier.
    let first: Int64
  }

  /// The records that may have values of these times, in their order.
  func records(in times: Range<Int64>) -> [Record] {
    var records: [Record] = []
    func consider(_ index: Int, _ first: Int64, _ last: Int64) {
      guard first < times.upperBound, last >= times.lowerBound else { return }
      records.append(Record(index: index, first: first))
    }
    for (index, block) in self.blocks.enumerated() where block.size > 0 {
      consider(index, block.firstTime, block.lastTime)
    }
    for (index, payload) in self.payloads.enumerated() where !payload.isEmpty {
      guard let extent = SampleBlock.extent(of: payload) else { continue }
      consider(self.blocks.count + index, extent.first, extent.last)
    }
    return records
  }

  /// Calls the body with the head and the bytes of a record's block.
  func read<Value>(
    _ record: Record, _ body: (BlockHead, [UInt8]) throws(MalformedBlock) -> Value
  ) throws(StoreError) -> Value {
    let block =
      record.index < self.blocks.count
      ? try self.blocks[record.index].payload() : self.payloads[record.index - self.blocks.count]
    do throws(MalformedBlock) {
      return try body(try BlockHead(block), block)
    } catch {
      throw .unreadable("a block of readings, byte \(error.offset)")
    }
  }

  /// Whether there is any reading of the device.
  func knows(_ device: String) throws(StoreError) -> Bool {
    let name = Array(device.utf8)
    for record in self.records(in: self.keptTimes).reversed()
    where try self.read(record, { head, _ in head.device(name) != nil }) {
      return true
    }
    return false
  }

  /// The devices that a list asks for, in its order.
  func devices(for list: DeviceList) throws(StoreError) -> [DeviceSummary] {
    // By bytes: as strings, two devices would be one if only the encoding of an accent differs.
    var found: [[UInt8]: (names: Set<String>, first: Int64, last: Int64)] = [:]
    for record in self.records(in: self.keptTimes) {
      try self.read(record) { head, block throws(MalformedBlock) in
        let names = head.names.map { String(decoding: $0, as: UTF8.self) }
        var taken = 0
        // The devices of a block are in the order of the list.
        for device in head.devices
        where taken <= list.limit && list.mayHave(String(decoding: device.name, as: UTF8.self)) {
          let outline = try head.outline(of: device, in: block)
          guard outline.last >= self.expiry else { continue }
          var entry = found[device.name] ?? ([], .max, .min)
          entry.names.formUnion(outline.names.map { names[$0] })
          entry.first = min(entry.first, max(outline.first, self.expiry))
          entry.last = max(entry.last, outline.last)
          found[device.name] = entry
          taken += 1
        }
      }
      guard found.count > 2 * (list.limit + 1) else { continue }
      let sorted = found.keys.sorted { $0.lexicographicallyPrecedes($1) }
      for name in sorted.dropFirst(list.limit + 1) { found[name] = nil }
    }
    return list.part(of: found.keys.map { String(decoding: $0, as: UTF8.self) }).compactMap {
      name in
      found[Array(name.utf8)].map {
        DeviceSummary(device: name, values: $0.names.sorted(), first: $0.first, last: $0.last)
      }
    }
  }
}
