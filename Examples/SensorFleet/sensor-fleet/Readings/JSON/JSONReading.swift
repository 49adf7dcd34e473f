import RaftJSON

/// One reading as a JSON object.
struct JSONReading {
  private let node: JSONNode
  /// The name of its only value, if that stands outside of the object.
  private let series: String?

  init(_ node: JSONNode, in series: String? = nil) {
    self.node = node
    self.series = series
  }

  /// Passes on the readings of a text, one by one.
  ///
  /// - Throws: ``JSONError``, before the first one, if it has none.
  static func each(in root: JSONNode, _ take: (JSONReading) -> Void) throws(JSONError) {
    if let list = root.kind == .object ? try root.member("readings") : root {
      for element in try list.elements() { take(JSONReading(element)) }
    } else if try root.members().allSatisfy({ $0.value.kind == .array }) {
      for (name, list) in try root.members() {
        // Each reading checks the name again: keep only enough to find it too long.
        var name = name.withPlainSpaces
        if name.utf8.count > Reading.nameMax {
          name = String(name.unicodeScalars.prefix(Reading.nameMax)) + "..."
        }
        for element in try list.elements() { take(JSONReading(element, in: name)) }
      }
    } else {
      take(JSONReading(root))
    }
  }

  private static func members(
    of node: JSONNode, _ field: String
  ) throws(FieldError) -> [(name: String, value: JSONNode)] {
    let members = try JSONReadings.field(field) { () throws(JSONError) in
      Array(try node.members().prefix(Reading.fieldsMax + 1))
    }
    guard members.count <= Reading.fieldsMax else {
      throw FieldError(field, "it has more than \(Reading.fieldsMax) fields")
    }
    return members
  }

  /// The members of the object, by what they are.
  private struct Parts {
    var device: JSONNode?
    var time: JSONNode?
    var values: JSONNode?
    var others: [(name: String, value: JSONNode)] = []
  }

  /// The reading.
  ///
  /// - Throws: ``FieldError`` for the first member that is missing or wrong.
  func reading(
    now: Int64, _ options: ReadingOptions, _ leftOut: inout [ParsedRows.TextField]
  ) throws(FieldError) -> Reading {
    let parts = try self.parts()
    let device = try parts.device.map { node throws(FieldError) in
      try JSONReadings.field("device") { () throws(JSONError) in try node.string() }
    }
    guard let device = device ?? options.device else {
      throw FieldError("device", "it is missing; the option device gives it to all readings")
    }
    let time = try self.time(parts, now: now, options.moments)
    var values: [Reading.Value] = []
    for (name, value) in try self.values(parts) {
      if let number = try Self.number(value, of: name, options) {
        values.append(.init(name: name, value: number))
      } else if !value.isNull {
        leftOut.append(.init(field: name, text: Self.excerpt(value)))
      }
    }
    return try Reading(device: device, time: time, values: values, now: now)
  }

  private func parts() throws(FieldError) -> Parts {
    var parts = Parts()
    for (name, value) in try Self.members(of: self.node, "reading") {
      let column = ColumnName(name)
      if name == "values", value.kind == .object {
        parts.values = value
      } else if name == "device"
        || parts.device == nil && ColumnName.devices.contains(column.common)
      {
        if let other = parts.device { parts.others.append(("", other)) }
        parts.device = value
      } else if name == "time" || parts.time == nil && Self.isTime(column) {
        parts.time = value
      } else {
        parts.others.append((name, value))
      }
    }
    return parts
  }

  private static func isTime(_ column: ColumnName) -> Bool {
    let name = column.moment.name
    return ColumnName.moments.contains(name) || ColumnName.dates.contains(name)
  }

  private func time(
    _ parts: Parts, now: Int64, _ moments: MomentReader
  ) throws(FieldError) -> Int64 {
    if let node = parts.time, !node.isNull {
      let text = try JSONReadings.field("time") { () throws(JSONError) in
        node.kind == .number ? try node.number().text : try node.string()
      }
      return try moments.milliseconds(text, of: "time")
    }
    guard parts.values != nil, parts.others.isEmpty else {
      throw FieldError(
        "time",
        "it is missing; only a reading with no members but device and values is of the present")
    }
    return now
  }

  private func values(_ parts: Parts) throws(FieldError) -> [(name: String, value: JSONNode)] {
    if let values = parts.values { return try Self.members(of: values, "values") }
    let values = parts.others.filter { ColumnName.values.contains(ColumnName($0.name).common) }
    if let series = self.series, values.count == 1 { return [(series, values[0].value)] }
    // An object may name its only value, as in {"name":"temperature","value":21.5}.
    let names = parts.others.filter {
      $0.value.kind == .string && ColumnName.quantities.contains(ColumnName($0.name).common)
    }
    if names.count == 1, values.count == 1, let name = try? names[0].value.string() {
      return [(name, values[0].value)]
    }
    return parts.others.filter { !$0.name.isEmpty }
  }

  /// A number, also as text, or a truth value as 1 or 0; `nil` if the value is something else.
  private static func number(
    _ node: JSONNode, of name: String, _ options: ReadingOptions
  ) throws(FieldError) -> Double? {
    switch node.kind {
    case .number:
      return try JSONReadings.field(name) { () throws(JSONError) in try node.double() }
    case .string:
      let text = try JSONReadings.field(name) { () throws(JSONError) in try node.string() }
      var numbers = NumberReader()
      numbers.mark = options.decimalMark
      guard case .number(let number, let unit) = try numbers.read(text, of: name), unit.isEmpty
      else { return nil }
      return number
    case .bool:
      return try JSONReadings.field(name) { () throws(JSONError) in try node.bool() ? 1 : 0 }
    case .null, .array, .object: return nil
    }
  }

  private static func excerpt(_ node: JSONNode) -> String {
    String(decoding: node.fragment.bytes.prefix(40), as: UTF8.self)
  }
}
