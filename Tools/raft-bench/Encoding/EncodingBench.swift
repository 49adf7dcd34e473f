import Raft
import RaftCommandLine

/// What it costs to encode and decode a small command by hand, and as a `Codable` value.
struct EncodingBench {
  private struct Assign: Codable, Equatable {
    var shard: UInt32
    var server: UInt64
    var zone: String
  }

  /// One way from a command to bytes and back.
  private struct Codec: Sendable {
    let name: String
    let encode: @Sendable (Assign, inout PayloadWriter) -> Void
    let decode: @Sendable (PayloadReader) throws -> Assign
  }

  private static let ways = [
    Codec(
      name: "by hand",
      encode: { command, writer in
        writer.write(UInt8(1))
        writer.write(command.shard)
        writer.write(command.server)
        writer.write(command.zone)
      },
      decode: { payload in
        var payload = payload
        guard try payload.read(UInt8.self) == 1 else { throw BenchFailure("another layout") }
        return Assign(
          shard: try payload.read(), server: try payload.read(), zone: try payload.read())
      }),
    Codec(
      name: "Codable",
      encode: { command, writer in writer.encode(command) },
      decode: { payload in
        var payload = payload
        return try payload.decode()
      }),
  ]

  private static let blocks = 51
  private static let blockLength = 2000

  /// Measures all ways in turns; a table of the middle blocks.
  func run() throws -> String {
    var encoding: [[Double]] = Self.ways.map { _ in [] }
    var decoding = encoding
    var byteCounts = Self.ways.map { _ in 0 }
    for _ in 0..<Self.blocks {
      for (number, way) in Self.ways.enumerated() {
        let commands = (0..<Self.blockLength).map {
          Assign(shard: UInt32($0), server: UInt64($0) << 20, zone: "north-\($0 % 7)")
        }
        var payloads: [PayloadWriter] = []
        payloads.reserveCapacity(commands.count)
        encoding[number].append(
          Self.nanoseconds {
            for command in commands {
              var writer = PayloadWriter()
              way.encode(command, &writer)
              payloads.append(writer)
            }
          })
        let readers = payloads.map { PayloadReader($0.bytes) }
        var decoded: [Assign] = []
        decoded.reserveCapacity(commands.count)
        decoding[number].append(
          try Self.nanoseconds {
            for reader in readers { decoded.append(try way.decode(reader)) }
          })
        guard decoded == commands else { throw BenchFailure("\(way.name): another command") }
        byteCounts[number] = payloads[Self.blockLength - 1].bytes.count
      }
    }
    let rows = Self.ways.indices.map { number in
      [
        Self.ways[number].name, "\(byteCounts[number])", Self.median(encoding[number]),
        Self.median(decoding[number]),
      ]
    }
    return TextTable.aligned([["command", "bytes", "encode ns", "decode ns"]] + rows, left: 1)
  }

  /// The processor time of one command.
  private static func nanoseconds(_ body: () throws -> Void) rethrows -> Double {
    let start = ProcessFigures.threadTime()
    try body()
    return Double(ProcessFigures.threadTime() - start) / Double(self.blockLength)
  }

  private static func median(_ values: [Double]) -> String {
    "\(Int(values.sorted()[values.count / 2].rounded()))"
  }
}
