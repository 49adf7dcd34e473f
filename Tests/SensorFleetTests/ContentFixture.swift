@testable import sensor_fleet

extension Reading {
  init(_ device: String, at time: Int64, _ values: KeyValuePairs<String, Double>) {
    self.init(device: device, time: time, values: values.map { .init(name: $0, value: $1) })
  }
}

extension SampleBlock {
  init(of readings: [Reading]) {
    var table = SeriesTable()
    for reading in readings { table.add(reading) }
    self.init(table)
  }
}

extension ShardContent {
  /// A record for each batch.
  init(batches: [[Reading]]) {
    self.init(blocks: [], payloads: batches.map { SampleBlock(of: $0).bytes })
  }

  /// The value `v` of the device `d`, in the pieces of a scan.
  func pieces(in times: Range<Int64>, length: Int) throws -> [[(time: Int64, value: Double)]] {
    var scan = SeriesScan(self, of: "d", in: times, named: "v", pieceLength: length)
    var pieces: [[(time: Int64, value: Double)]] = []
    while let piece = try scan.next() {
      pieces += piece.values.map { zip($0.times, $0.values).map { ($0, $1) } }
    }
    return pieces
  }

  /// The same at all times, read in short pieces.
  func samples() throws -> [(time: Int64, value: Double)] {
    Array(try self.pieces(in: 0..<Int64.max, length: 3).joined())
  }
}
