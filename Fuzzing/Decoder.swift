/// A decoder of untrusted bytes, with the samples that seed its fuzzing.
struct Decoder {
  let name: String
  /// What the encoder writes, for the fuzzer to begin with.
  let corpus: () -> [[UInt8]]
  /// Whether the decoder accepts the bytes.
  ///
  /// If so, they are encoded and decoded again, and must mean the same.
  let accepts: ([UInt8]) -> Bool
  /// The most memory that it may take for an input.
  var memoryMax = 2 * Self.limit

  /// How many bytes a message may have, for decoders that have such a limit.
  ///
  /// Twice as many are the most that a decoder may take for an input.
  static let limit = 1 << 20

  /// - Parameter values: what the corpus is made of.
  init<Value>(
    _ name: String, _ values: @escaping @autoclosure () -> [Value],
    write: @escaping (Value) -> [UInt8], read: @escaping ([UInt8]) throws -> Value,
    isSame: @escaping (Value, Value) -> Bool
  ) {
    self.name = name
    self.corpus = { values().map(write) }
    self.accepts = { bytes in
      guard let value = try? read(bytes) else { return false }
      let written = write(value)
      do {
        let again = try read(written)
        // What holds a NaN is never the same, not even when the same bytes are read twice.
        if try isSame(again, value) || !isSame(read(bytes), value) { return true }
        fatalError("\(name): \(value) is written as \(written), which is read as \(again)")
      } catch {
        fatalError("\(name): \(value) is written as \(written), which is rejected: \(error)")
      }
    }
  }

  init<Value: Equatable>(
    _ name: String, _ values: @escaping @autoclosure () -> [Value],
    write: @escaping (Value) -> [UInt8], read: @escaping ([UInt8]) throws -> Value
  ) {
    self.init(name, values(), write: write, read: read, isSame: ==)
  }

  /// Something that does more than decode, and checks itself.
  init(_ name: String, corpus: [[UInt8]], memoryMax: Int, accepts: @escaping ([UInt8]) -> Bool) {
    (self.name, self.corpus, self.accepts) = (name, { corpus }, accepts)
    self.memoryMax = memoryMax
  }

  /// Several decoders as one: the first byte chooses.
  init(_ name: String, oneOf choices: [Decoder]) {
    self.name = name
    self.corpus = {
      choices.enumerated().flatMap { index, choice in
        choice.corpus().map { [UInt8(index)] + $0 }
      }
    }
    self.accepts = { bytes in
      guard let first = bytes.first else { return false }
      return choices[Int(first) % choices.count].accepts(Array(bytes.dropFirst()))
    }
  }

  static var all: [Decoder] {
    Self.wire + Self.http + Self.json + Self.disk + [Self.directories, Self.stores] + Self.programs
      + Self.fleet + Self.service + Self.clients + Self.repairs + Self.sql + Self.calls + [
        Self.codableMessages
      ]
  }
}

/// Why a decoder of this directory rejects bytes that the product's decoder does not see as a
/// whole.
struct Rejected: Error {}

/// Numbers in bytes, to make checksums right: a fuzzer does not guess them.
extension [UInt8] {
  func number<Number: FixedWidthInteger>(_ type: Number.Type, at index: Int) -> Number {
    self.withUnsafeBytes {
      Number(littleEndian: $0.loadUnaligned(fromByteOffset: index, as: Number.self))
    }
  }

  mutating func store(_ number: some FixedWidthInteger, at index: Int) {
    self.withUnsafeMutableBytes {
      $0.storeBytes(of: number.littleEndian, toByteOffset: index, as: type(of: number))
    }
  }
}
