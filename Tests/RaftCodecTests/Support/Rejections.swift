import RaftCodec
import RaftEngine
import TestNetwork
import Testing

/// The error that the closure throws; `nil` if it throws none.
func rejection<Value>(_ body: () throws -> Value) -> CodecError? {
  do {
    _ = try body()
    return nil
  } catch {
    if !(error is CodecError) { Issue.record(error) }
    return error as? CodecError
  }
}

/// Checks that the decoder rejects the bytes if any single bit is flipped.
func expectEveryFlipRejected(
  of bytes: [UInt8], sourceLocation: SourceLocation = #_sourceLocation,
  _ decode: ([UInt8]) throws -> Void
) {
  var flipped = bytes
  for index in bytes.indices {
    for bit in 0..<8 {
      flipped[index] = bytes[index] ^ (1 << bit)
      let rejected = rejection { try decode(flipped) }
      if rejected == nil {
        Issue.record("bit \(bit) of byte \(index) may change", sourceLocation: sourceLocation)
      }
    }
    flipped[index] = bytes[index]
  }
}

/// Checks that the decoder rejects every proper prefix of the bytes.
func expectEveryPrefixRejected(
  of bytes: [UInt8], sourceLocation: SourceLocation = #_sourceLocation,
  _ decode: ([UInt8]) throws -> Void
) {
  for count in bytes.indices {
    let prefix = Array(bytes[..<count])
    if rejection({ try decode(prefix) }) == nil {
      Issue.record("the first \(count) bytes are enough", sourceLocation: sourceLocation)
    }
  }
}

/// Gives the decoder changed and random bytes; it may reject them, but must not trap.
func disturb(
  _ bytes: [UInt8], seed: UInt64, rounds: Int = 300,
  _ decode: ([UInt8]) throws -> Void
) {
  var random = SeededGenerator(seed: seed)
  for round in 0..<rounds {
    var changed = bytes
    if round % 4 == 0 {
      changed = (0..<Int.random(in: 0...120, using: &random)).map { _ in random.byte() }
    } else {
      for _ in 0...Int.random(in: 0...3, using: &random) where !changed.isEmpty {
        let index = Int.random(in: 0..<changed.count, using: &random)
        changed[index] = [0, 1, 0x7F, 0x80, 0xFF, random.byte()].randomElement(using: &random)!
      }
      if round % 4 == 1 {
        changed.removeLast(Int.random(in: 0...changed.count, using: &random))
      }
    }
    _ = rejection { try decode(changed) }
  }
}
