/// The measured values of a device at one time.
struct Reading: Equatable, Sendable {
  /// A measured value.
  struct Value: Equatable, Sendable {
    let name: String
    let value: Double
  }

  /// How far in the future the time of a reading may be, in milliseconds: a day.
  static let futureMax: Int64 = 86_400_000
  /// How long a name may be, in bytes.
  static let nameMax = 255
  /// How many values a reading may have.
  static let valuesMax = 64
  /// How many fields a row may have, including those that are left out.
  static let fieldsMax = 4096

  /// The name of the device.
  let device: String
  /// The time in milliseconds since 1970.
  let time: Int64
  /// The measured values; at least one.
  let values: [Value]

  /// Creates a reading after checking its fields.
  ///
  /// - Throws: ``FieldError`` for the first invalid field.
  init(device: String, time: Int64, values: [Value], now: Int64, valuesMax: Int = Self.valuesMax)
    throws(FieldError)
  {
    let device = device.withPlainSpaces
    let hasPlainNames = values.allSatisfy(\.name.isPlain)
    let values =
      hasPlainNames
      ? values : values.map { Value(name: $0.name.withPlainSpaces, value: $0.value) }
    try Self.check(name: device, of: "device")
    guard time >= 0 else {
      throw FieldError("time", "\(time) lies before 1970; milliseconds since then are expected")
    }
    guard time <= now + Self.futureMax else {
      throw FieldError(
        "time", "\(time) lies more than a day in the future; milliseconds since 1970 are expected")
    }
    guard !values.isEmpty else { throw FieldError("values", "there is none") }
    guard values.count <= valuesMax else {
      throw FieldError("values", "\(values.count) are more than \(valuesMax)")
    }
    for value in values {
      try Self.check(name: value.name, of: "values")
      guard value.value.isFinite else {
        throw FieldError(value.name, "\(value.value) is not a finite number")
      }
    }
    self.init(device: device, time: time, values: values)
  }

  /// Creates a reading from fields that were checked before.
  init(device: String, time: Int64, values: [Value]) {
    self.device = device
    self.time = time
    self.values = values
  }

  /// The reading in parts that every server takes.
  var parts: [Reading] {
    stride(from: 0, to: self.values.count, by: Self.valuesMax).map {
      Reading(
        device: self.device, time: self.time,
        values: Array(self.values[$0...].prefix(Self.valuesMax)))
    }
  }

  /// Checks the length and the characters of a name.
  static func check(name: String, of field: String) throws(FieldError) {
    guard !name.isEmpty else { throw FieldError(field, "a name is empty") }
    guard name.utf8.count <= Self.nameMax else {
      throw FieldError(field, "a name has more than \(Self.nameMax) bytes")
    }
    guard name.utf8.allSatisfy({ $0 >= 0x20 && $0 != 0x7F }) else {
      throw FieldError(field, "a name has a line break or another control character")
    }
    guard name.utf8.first != 0x20, name.utf8.last != 0x20 else {
      throw FieldError(field, "'\(name)' begins or ends with a space")
    }
  }
}

/// An invalid field of a reading.
struct FieldError: Error, Equatable, CustomStringConvertible {
  let field: String
  let problem: String

  init(_ field: String, _ problem: String) {
    self.field = Self.shortened(field).printable
    self.problem = Self.shortened(problem).printable
  }

  /// The text without its middle, if it quotes long input.
  private static func shortened(_ text: String) -> String {
    guard text.utf8.count > 600 else { return text }
    return String(
      decoding: Array(text.utf8.prefix(200)) + "…".utf8 + text.utf8.suffix(200), as: UTF8.self)
  }

  var description: String { "\(self.field): \(self.problem)" }
}

/// A rejected row, with its number from 1 on.
struct RowError: Error, Equatable, Sendable, CustomStringConvertible {
  let row: Int
  let field: String
  let problem: String

  init(row: Int, _ error: FieldError) {
    self.row = row
    self.field = error.field
    self.problem = error.problem
  }

  var description: String { "row \(self.row), \(self.field): \(self.problem)" }
}

/// The rows of a request: valid readings and rejected rows.
struct ParsedRows: Equatable, Sendable {
  /// Readings with the number of their row, from 1 on, and the ``ReadingTime/excess`` of their time.
  var readings: [(row: Int, reading: Reading, excess: Int32?)] = []
  /// The rejected rows.
  var rejected: [RowError] = []
  /// Fields of valid readings that are no numbers.
  var leftOut: [TextField] = []

  /// A field that is no number.
  struct TextField: Equatable, Sendable {
    var row = 0
    let field: String
    let text: String

    /// The field as an error, for a row that has nothing else.
    var error: FieldError {
      let problem = Double(self.text) == nil ? "is not a number" : "is not taken as a value"
      return FieldError(self.field, "\(self.text) \(problem)")
    }
  }

  static func == (left: ParsedRows, right: ParsedRows) -> Bool {
    left.rejected == right.rejected && left.leftOut == right.leftOut
      && left.readings.elementsEqual(right.readings) {
        $0.row == $1.row && $0.reading == $1.reading && $0.excess == $1.excess
      }
  }

  /// Adds a row, or its error.
  ///
  /// - Parameter body: Reads the row, and appends the fields that it leaves out.
  mutating func take(
    _ row: Int, _ body: (inout [TextField]) throws(FieldError) -> (Reading, excess: Int32?)
  ) {
    var fields: [TextField] = []
    do throws(FieldError) {
      let (reading, excess) = try body(&fields)
      self.readings.append((row, reading, excess))
      self.leftOut += fields.map { TextField(row: row, field: $0.field, text: $0.text) }
    } catch {
      // A row with nothing but texts is rejected for the first of them.
      let cause = error.field == "values" ? fields.first?.error ?? error : error
      self.rejected.append(RowError(row: row, cause))
    }
  }
}
