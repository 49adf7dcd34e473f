import Raft

extension SampleBlock {
  /// Encodes some devices of a table; they must have values.
  ///
  /// - Parameter devices: The numbers of the devices; `nil` for all.
  init(_ table: SeriesTable, devices: [Int]? = nil) {
    let devices = table.devices.sorted(devices ?? Array(table.series.indices))
    let series = devices.map { table.settled($0) }
    let first = series.joined().lazy.compactMap(\.times.first).min() ?? 0
    let last = series.joined().lazy.compactMap(\.times.last).max() ?? 0
    var indices = [Int](repeating: -1, count: table.names.count)
    var names: [Int] = []
    for name in series.joined().lazy.map(\.name) where indices[name] < 0 {
      indices[name] = names.count
      names.append(name)
    }
    var chunks = PayloadWriter()
    var directory = PayloadWriter()
    var before: [UInt8] = []
    for (device, series) in zip(devices, series) {
      let start = chunks.bytes.count
      Self.write(series, after: first, names: indices, to: &chunks)
      let name = table.devices.withBytes(of: device) { Array($0) }
      let shared = zip(before, name).prefix { $0 == $1 }.count
      directory.writeVariable(shared)
      directory.writeVariable(name.count - shared)
      directory.write(name[shared...])
      directory.writeVariable(chunks.bytes.count - start)
      before = name
    }
    var head = PayloadWriter()
    head.writeVariable(series.joined().reduce(0) { $0 + $1.times.count })
    head.writeVariable(signed: first)
    head.writeVariable(UInt64(bitPattern: last &- first))
    head.writeVariable(names.count)
    for name in names {
      table.names.withBytes(of: name) { bytes in
        head.writeVariable(bytes.count)
        head.write(bytes)
      }
    }
    head.writeVariable(devices.count)
    head.write(directory.bytes)
    var block = PayloadWriter()
    block.write(Self.mark)
    block.write(UInt32(8 + head.bytes.count))
    block.write(head.bytes)
    block.write(chunks.bytes)
    self.init(trusted: block.bytes)
  }

  /// Writes the series of a device; those with the same times share them.
  private static func write(
    _ series: [SeriesTable.Series], after first: Int64, names: [Int], to writer: inout PayloadWriter
  ) {
    var groups: [[SeriesTable.Series]] = []
    for series in series {
      // A search among all groups would take quadratic time.
      if let index = groups.suffix(Reading.valuesMax).firstIndex(where: {
        $0[0].times == series.times
      }) {
        groups[index].append(series)
      } else {
        groups.append([series])
      }
    }
    writer.writeVariable(groups.count)
    for group in groups {
      let times = group[0].times
      writer.writeVariable(times.count)
      writer.writeVariable(group.count)
      for series in group { writer.writeVariable(names[series.name]) }
      writer.writeVariable(UInt64(bitPattern: times[0] &- first))
      if times.count > 1 {
        writer.writeVariable(UInt64(bitPattern: times[times.count - 1] &- times[0]))
      }
    }
    for group in groups {
      let times = group[0].times
      if times.count > 1 { PackedNumbers.write(times.map { $0 &- times[0] }, to: &writer) }
      for series in group { PackedNumbers.write(series.values, to: &writer) }
    }
  }
}
