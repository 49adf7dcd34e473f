/// Parses many lines quickly, as ``LineProtocol`` would.
///
/// That one understands each device and each name once. A later line that is made of the same words,
/// plain numbers and a plain time needs no second look; every other line goes to it.
struct FastLineParser {
  private let now: Int64
  private let times: TimestampReader
  private(set) var batch: ReadingBatch
  /// First words of lines that were understood, and their devices in the table.
  private var words = NameIndex()
  private var devices: [Int] = []
  /// Names before a `=` that were understood, and their names in the table.
  private var fields = NameIndex()
  private var names: [Int] = []
  private var values: [(name: Int, value: Double)] = []
  /// The values so far; `nil` while all times are whole milliseconds, which cannot collide.
  private var collisions: Collisions?
  /// Whether another time has come up, so that the text must be read again with ``collisions``.
  private var needsCollisions: Bool = false

  /// Parses all lines of a text in UTF-8, and rejects those that have ``Collisions``.
  static func parse(
    _ text: [UInt8], now: Int64, _ times: TimestampReader, shardCount: Int = 1,
    isInflux: Bool = false
  ) -> ReadingBatch {
    let empty: ReadingBatch = ReadingBatch(shardCount: shardCount)
    var lines: FastLineParser = FastLineParser(empty, now: now, times: times, collisions: nil)
    text.withUnsafeBytes { lines.takeAll($0, isInflux: isInflux) }
    if lines.needsCollisions {
      lines = FastLineParser(empty, now: now, times: times, collisions: Collisions())
      text.withUnsafeBytes { lines.takeAll($0, isInflux: isInflux) }
    }
    return lines.batch
  }

  private init(_ batch: ReadingBatch, now: Int64, times: TimestampReader, collisions: Collisions?) {
    self.batch = batch
    self.now = now
    self.times = times
    self.collisions = collisions
  }

  /// Takes the lines up to the end of the text, or until ``needsCollisions``.
  private mutating func takeAll(_ text: UnsafeRawBufferPointer, isInflux: Bool) {
    var start: Int = 0
    var number: Int = 0
    while start <= text.count {
      var end: Int = start
      while end < text.count, text[end] != UInt8(ascii: "\n") { end += 1 }
      number += 1
      let line: UnsafeRawBufferPointer = .init(rebasing: text[start..<end])
      if !line.isEmpty, !self.takeQuickly(line, number) {
        var rows: ParsedRows = ParsedRows()
        end = LineProtocol.take(
          text, from: start, number, now: self.now, self.times, isInflux, into: &rows)
        if self.collisions == nil, rows.readings.contains(where: { $0.excess != 0 }) {
          self.needsCollisions = true
          return
        }
        self.collisions?.reject(in: &rows)
        self.take(rows, of: Array(line))
        number += text[start..<end].count { $0 == UInt8(ascii: "\n") }
      }
      if self.batch.isFull {
        self.batch.encode()
        self = FastLineParser(
          self.batch, now: self.now, times: self.times, collisions: self.collisions)
      }
      start = end + 1
    }
  }

  /// Takes a line that was parsed, and remembers its words.
  private mutating func take(_ rows: ParsedRows, of line: [UInt8]) {
    let devices = self.batch.take(rows)
    // Backslashes and quotes may stand before separators.
    guard let device = devices.first, let reading = rows.readings.first?.reading,
      !line.contains(where: "\\\"\t".utf8.contains), !line.dropLast().contains(UInt8(ascii: "\r"))
    else { return }
    let parts = line.split(separator: 0x20)
    let fields = parts[1].split(separator: UInt8(ascii: ","))
    guard fields.count == reading.values.count else { return }
    self.note(parts[0], as: device, in: \.words, \.devices)
    for (field, value) in zip(fields, reading.values) {
      let name = self.batch.name(value.name)
      self.note(field.prefix { $0 != UInt8(ascii: "=") }, as: name, in: \.fields, \.names)
    }
  }

  private mutating func note(
    _ word: ArraySlice<UInt8>, as index: Int, in words: WritableKeyPath<Self, NameIndex>,
    _ indices: WritableKeyPath<Self, [Int]>
  ) {
    let slot = word.withUnsafeBytes { self[keyPath: words].index(of: $0) }
    if slot == self[keyPath: indices].count { self[keyPath: indices].append(index) }
  }

  /// Takes a line of known words and plain numbers; returns `false` for every other one.
  private mutating func takeQuickly(_ line: UnsafeRawBufferPointer, _ number: Int) -> Bool {
    guard let space = line.firstIndex(of: 0x20),
      let word = self.words.existing(UnsafeRawBufferPointer(rebasing: line[..<space]))
    else { return false }
    var index = space + 1
    self.values.removeAll(keepingCapacity: true)
    repeat {
      let start = index
      while index < line.count, line[index] != UInt8(ascii: "=") { index += 1 }
      guard index < line.count,
        let name = self.fields.existing(UnsafeRawBufferPointer(rebasing: line[start..<index]))
      else { return false }
      index += 1
      guard let value = Self.number(line, &index) else { return false }
      self.values.append((self.names[name], value))
      guard index < line.count else { return false }
      index += 1
    } while line[index - 1] == UInt8(ascii: ",")
    guard line[index - 1] == 0x20, self.values.count <= Reading.valuesMax,
      let time = self.time(line, from: index), time.milliseconds >= 0,
      time.milliseconds <= self.now + Reading.futureMax,
      self.admitsValues(of: self.devices[word], at: time)
    else { return false }
    self.batch.take(number, device: self.devices[word], time: time.milliseconds, self.values)
    return true
  }

  /// Whether the values of the line are known to collide with none; they are noted then.
  private mutating func admitsValues(of device: Int, at time: ReadingTime) -> Bool {
    guard self.collisions != nil else { return time.excess == 0 }
    let values: [Collisions.Value] = self.values.map {
      (self.batch.table.names.hash(at: $0.name), $0.value)
    }
    let hash: UInt64 = self.batch.table.devices.hash(at: device)
    return self.collisions?.take(values, of: hash, at: time) == nil
  }

  /// Reads digits to the end of the line as a time.
  private func time(_ line: UnsafeRawBufferPointer, from start: Int) -> ReadingTime? {
    guard (1...18).contains(line.count - start) || line.count - start == 19 && line[start] < 0x39
    else { return nil }
    var number: Int64 = 0
    for byte in line[start...] {
      guard (0x30...0x39).contains(byte) else { return nil }
      number = number * 10 + Int64(byte - 0x30)
    }
    return self.times.time(number, digits: line.count - start)
  }

  private static let powers: [Double] = [
    1, 1e1, 1e2, 1e3, 1e4, 1e5, 1e6, 1e7, 1e8, 1e9, 1e10, 1e11, 1e12, 1e13, 1e14, 1e15,
  ]

  /// Reads a number of at most 15 digits, which a division gives exactly as its text means it.
  private static func number(_ line: UnsafeRawBufferPointer, _ index: inout Int) -> Double? {
    let isNegative = index < line.count && line[index] == UInt8(ascii: "-")
    if isNegative { index += 1 }
    var digits: Int64 = 0
    var count = 0
    var point: Int?
    while index < line.count {
      let byte = line[index]
      if (0x30...0x39).contains(byte) {
        digits = digits &* 10 &+ Int64(byte - 0x30)
        count += 1
      } else if byte == UInt8(ascii: "."), point == nil, count > 0 {
        point = count
      } else {
        break
      }
      index += 1
    }
    guard (1...15).contains(count), point != count else { return nil }
    let number = Double(digits) / Self.powers[count - (point ?? count)]
    return isNegative ? -number : number
  }
}
