import Raft

/// Numbers in few bytes, in frames of at most ``frameSize``.
///
/// A frame of whole numbers holds what each is above the smallest one, or what each difference from
/// the number before is above the smallest difference, all with the same number of bits. So times at
/// regular intervals take almost nothing.
///
/// Measured numbers have few decimals: a frame of them holds whole numbers and a power of ten, if that
/// gives back every bit, or else the bits themselves.
enum PackedNumbers {
  /// How many numbers a frame holds at most.
  static let frameSize = 128

  /// The byte before a frame's numbers: from this on, the bits themselves, moved by the rest.
  private static let bitsForm: UInt8 = 0x40
  /// In the byte with the width: the frame holds differences.
  private static let differences: UInt8 = 0x80

  private static let powers: [Double] = [
    1, 1e1, 1e2, 1e3, 1e4, 1e5, 1e6, 1e7, 1e8, 1e9, 1e10, 1e11, 1e12,
  ]

  // MARK: Writing

  /// Writes whole numbers.
  static func write(_ numbers: [Int64], to writer: inout PayloadWriter) {
    numbers.withUnsafeBufferPointer { numbers in
      Self.forEachFrame(of: numbers) { Self.writeFrame($0, to: &writer) }
    }
  }

  /// Writes numbers with a fraction; all bits are kept.
  static func write(_ numbers: [Double], to writer: inout PayloadWriter) {
    withUnsafeTemporaryAllocation(of: Int64.self, capacity: Self.frameSize) { whole in
      numbers.withUnsafeBufferPointer { numbers in
        Self.forEachFrame(of: numbers) { frame in
          if let power = Self.scale(frame, into: whole) {
            writer.write(UInt8(power))
          } else {
            writer.write(Self.bitsForm | UInt8(Self.moveBits(of: frame, into: whole)))
          }
          Self.writeFrame(UnsafeBufferPointer(rebasing: whole[..<frame.count]), to: &writer)
        }
      }
    }
  }

  private static func forEachFrame<Number>(
    of numbers: UnsafeBufferPointer<Number>, _ body: (UnsafeBufferPointer<Number>) -> Void
  ) {
    var start = 0
    while start < numbers.count {
      let end = min(numbers.count, start + Self.frameSize)
      body(UnsafeBufferPointer(rebasing: numbers[start..<end]))
      start = end
    }
  }

  /// Finds the power of ten that makes all numbers whole, and gives them back exactly.
  private static func scale(
    _ frame: UnsafeBufferPointer<Double>, into whole: UnsafeMutableBufferPointer<Int64>
  ) -> Int? {
    var index = 0
    var power = 0
    while index < frame.count {
      let number = frame[index]
      let scaled = (number * Self.powers[power]).rounded()
      // By way of a whole number, which has no negative zero.
      let found = abs(scaled) < 0x1p53 ? Int64(scaled) : 0
      if (Double(found) / Self.powers[power]).bitPattern == number.bitPattern {
        whole[index] = found
        index += 1
      } else {
        // Numbers before it may be whole with more decimals, too: begin again.
        power += 1
        index = 0
        guard power < Self.powers.count else { return nil }
      }
    }
    return power
  }

  /// Moves the bits of all numbers to the right as far as they are zero there; returns how far.
  private static func moveBits(
    of frame: UnsafeBufferPointer<Double>, into whole: UnsafeMutableBufferPointer<Int64>
  ) -> Int {
    let shift = min(63, frame.reduce(0) { $0 | $1.bitPattern }.trailingZeroBitCount)
    for (index, number) in frame.enumerated() {
      whole[index] = Int64(bitPattern: number.bitPattern) >> Int64(shift)
    }
    return shift
  }

  private static func writeFrame(
    _ frame: UnsafeBufferPointer<Int64>, to writer: inout PayloadWriter
  ) {
    var (low, high) = (frame[0], frame[0])
    var (lowStep, highStep) = (Int64.max, Int64.min)
    var before = frame[0]
    for number in frame.dropFirst() {
      (low, high) = (min(low, number), max(high, number))
      let step = number &- before
      (lowStep, highStep) = (min(lowStep, step), max(highStep, step))
      before = number
    }
    let width = Self.width(from: low, to: high)
    let stepWidth = frame.count > 1 ? Self.width(from: lowStep, to: highStep) : 0
    guard frame.count > 1, width * frame.count > stepWidth * (frame.count - 1) + 16 else {
      writer.write(UInt8(width))
      writer.writeVariable(signed: low)
      writer.writeBits(of: frame.count, width: width) { UInt64(bitPattern: frame[$0] &- low) }
      return
    }
    writer.write(UInt8(stepWidth) | Self.differences)
    writer.writeVariable(signed: frame[0])
    writer.writeVariable(signed: lowStep)
    writer.writeBits(of: frame.count - 1, width: stepWidth) {
      UInt64(bitPattern: frame[$0 + 1] &- frame[$0] &- lowStep)
    }
  }

  private static func width(from low: Int64, to high: Int64) -> Int {
    64 - UInt64(bitPattern: high &- low).leadingZeroBitCount
  }

  // MARK: Reading

  /// Reads whole numbers, and adds `offset` to each.
  static func read(
    _ count: Int, plus offset: Int64, from reader: inout BlockReader, into numbers: inout [Int64]
  ) throws(MalformedBlock) {
    var left = count
    while left > 0 {
      let size = min(left, Self.frameSize)
      try Self.readFrame(size, from: &reader) { numbers.append($0 &+ offset) }
      left -= size
    }
  }

  /// Reads numbers with a fraction.
  static func read(
    _ count: Int, from reader: inout BlockReader, into numbers: inout [Double]
  ) throws(MalformedBlock) {
    var left = count
    while left > 0 {
      let size = min(left, Self.frameSize)
      let form = try reader.byte()
      if form >= Self.bitsForm {
        let shift = Int64(form & 0x3F)
        try Self.readFrame(size, from: &reader) {
          numbers.append(Double(bitPattern: UInt64(bitPattern: $0 << shift)))
        }
      } else {
        guard Int(form) < Self.powers.count else { throw reader.malformed }
        let power = Self.powers[Int(form)]
        try Self.readFrame(size, from: &reader) { numbers.append(Double($0) / power) }
      }
      left -= size
    }
  }

  @inline(__always)
  private static func readFrame(
    _ count: Int, from reader: inout BlockReader, _ take: (Int64) -> Void
  ) throws(MalformedBlock) {
    let form = try reader.byte()
    let width = Int(form & ~Self.differences)
    let first = try reader.variableSigned()
    guard form >= Self.differences else {
      return try reader.bits(of: count, width: width) { take(first &+ Int64(bitPattern: $0)) }
    }
    let lowStep = try reader.variableSigned()
    var number = first
    take(number)
    try reader.bits(of: count - 1, width: width) {
      number = number &+ lowStep &+ Int64(bitPattern: $0)
      take(number)
    }
  }
}
