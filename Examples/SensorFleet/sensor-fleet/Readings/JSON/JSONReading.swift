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
        let name = Self.bounded(name.withPlainSpaces)
        for element in try list.elements() { take(JSONReading(element, in: name)) }
      }
    } else {
      take(JSONReading(root))
    }
  }

  /// Enough of a name to find it too long: each reading or member repeats it.
  private static func bounded(_ name: String) -> String {
    name.utf8.count > Reading.nameMax
      ? String(name.unicodeScalars.prefix(Reading.nameMax)) + "..." : name
  }

  /// A member that is no object; the name of a nested one has those of its objects in front.
  private struct Member {
    let name: String
    let node: JSONNode
    /// Whether it is in the object `values`, whose name is not in front.
    let isValue: Bool
  }

  private static func flatten(
    _ node: JSONNode, as prefix: String, isValue: Bool, _ options: ReadingOptions,
    into members: inout [Member]
  ) throws(FieldError) {
    let list = try JSONReadings.field("reading") { () throws(JSONError) in try node.members() }
    for (key, node) in list {
      let name = Self.bounded(prefix + key)
      guard !options.skipped.contains(name), !options.skipped.contains(ColumnName(name).name) else {
        continue
      }
      if node.kind == .object {
        let isValues = name == "values" && !isValue
        try Self.flatten(
          node, as: isValues ? "" : name + ".", isValue: isValue || isValues, options,
          into: &members)
      } else {
        members.append(Member(name: name, node: node, isValue: isValue))
      }
      guard members.count <= Reading.fieldsMax else {
        throw FieldError("reading", "it has more than \(Reading.fieldsMax) fields")
      }
    }
  }

  /// The reading, and the ``ReadingTime/excess`` of its time.
  ///
  /// - Throws: ``FieldError`` for the first member that is missing or wrong.
  func reading(
    now: Int64, _ options: ReadingOptions, _ leftOut: inout [ParsedRows.TextField]
  ) throws(FieldError) -> (Reading, excess: Int32?) {
    let (found, row) = try self.row(0, now: now, options, &leftOut)
    let reading: Reading = try Reading(
      device: found.device, time: found.time, values: found.values, now: now)
    return (reading, row.excess)
  }

  /// The object as the row of a table, and its reading, which is not checked yet.
  func row(
    _ number: Int, now: Int64, _ options: ReadingOptions, _ leftOut: inout [ParsedRows.TextField]
  ) throws(FieldError) -> (reading: Reading, row: Replacements.Row) {
    var members: [Member] = []
    try Self.flatten(self.node, as: "", isValue: false, options, into: &members)
    let columns = members.map { ColumnName($0.isValue ? "" : $0.name) }
    let cells = members.map { Self.text(of: $0.node) }
    func text(at indices: [Int]) -> String? {
      indices.isEmpty ? nil : indices.map { cells[$0].withPlainSpaces }.joined(separator: "/")
    }
    let devices = try Self.devices(members, columns, options)
    guard let device = text(at: devices) ?? options.device else {
      throw FieldError(
        "device", "it is missing; the option device gives it, or device-column names its member")
    }
    let times = try Self.times(columns, cells, options)
    let named = try columns.required(options.nameColumn)
    var free = members.indices.filter { !(devices + named + (times?.indices ?? [])).contains($0) }
    let hasValues = (try? self.node.member("values")?.kind) == .object
    var time: ReadingTime = .arrival(now)
    if let times, !members[times.indices[0]].node.isNull {
      time = try times.time(cells, of: "time")
    } else if !hasValues || free.contains(where: { !members[$0].isValue }) {
      throw FieldError(
        "time",
        "it is missing; only a reading with no members but device and values is of the present")
    }
    // An object may name its only value, as in {"name":"temperature","value":21.5}.
    let single = free.filter { !hasValues && ColumnName.values.contains(columns[$0].common) }
    var quantity = text(at: named)
    if single.count == 1, quantity == nil {
      let names = free.filter { members[$0].node.kind == .string && columns[$0].namesQuantity }
      quantity = self.series ?? (names.count == 1 ? cells[names[0]] : nil)
      if self.series == nil, quantity != nil { free.removeAll { $0 == names[0] } }
    }
    let only = single.count == 1 && quantity != nil ? single[0] : nil
    var (values, measured): ([Reading.Value], [Int]) = ([], [])
    for index in free where !members[index].node.isNull {
      let member = members[index]
      let name =
        index == only ? quantity ?? "" : quantity.map { "\($0).\(member.name)" } ?? member.name
      if only ?? index == index, member.isValue == hasValues, !name.isEmpty,
        let value = try Self.number(member.node, cells[index], of: name, options),
        !options.missing.contains(value)
      {
        values.append(.init(name: name, value: value))
        measured.append(index)
      } else {
        let text = String(decoding: member.node.fragment.bytes.prefix(40), as: UTF8.self)
        leftOut.append(.init(field: index == only ? name : member.name, text: text))
      }
    }
    return (
      Reading(device: device, time: time.milliseconds, values: values),
      .init(
        number: number, columns: members.map(\.name), cells: cells, measured: measured,
        excess: time.excess)
    )
  }

  /// The indexes of the members that name the device: texts or whole numbers.
  private static func devices(
    _ members: [Member], _ columns: [ColumnName], _ options: ReadingOptions
  ) throws(FieldError) -> [Int] {
    var locations = try columns.required(options.deviceColumn)
    if locations.isEmpty {
      let all = columns.indices.filter { ColumnName.devices.contains(columns[$0].common) }
      // A nested member, such as sensor.name, does not overrule the option.
      let plain = all.filter { options.device == nil || !columns[$0].text.contains(".") }
      let best =
        plain.first { columns[$0].text == "device" }
        ?? plain.first { members[$0].node.kind == .string }
      locations = (best ?? plain.first).map { [$0] } ?? []
    }
    for node in locations.map({ members[$0].node })
    where node.kind != .string && Int128(Self.text(of: node)) == nil {
      throw FieldError("device", "it must be a text, or a number without a point")
    }
    // Tables in Python have this in place of a missing name.
    guard !locations.contains(where: { Self.text(of: members[$0].node) == "NaN" }) else {
      throw FieldError("device", "it is NaN, which names no device")
    }
    return locations
  }

  /// The members with the time; of several candidates, the first one counts.
  private static func times(
    _ columns: [ColumnName], _ cells: [String], _ options: ReadingOptions
  ) throws(FieldError) -> TimeColumns? {
    _ = try columns.required(options.timeColumn)
    var options = options
    if let times = try? TimeColumns(columns, options) {
      // Beside a complete time, a date is a member like any other.
      guard options.timeColumn == nil, times.indices.count == 2,
        (try? times.times.milliseconds(cells[times.indices[1]], of: "time")) ?? 0 > 0
      else { return times }
      options.timeColumn = columns[times.indices[1]].text
    }
    options.timeColumn = options.timeColumn ?? columns.first(where: \.hasTimes)?.text
    return try TimeColumns(columns, options)
  }

  /// A string, or the text of another value; the beginning of an array.
  private static func text(of node: JSONNode) -> String {
    if node.kind == .string, let text = try? node.string() { return text }
    return String(decoding: node.fragment.bytes.prefix(64), as: UTF8.self)
  }

  /// A number, also as text, or a truth value as 1 or 0; `nil` if the value is something else.
  private static func number(
    _ node: JSONNode, _ text: String, of name: String, _ options: ReadingOptions
  ) throws(FieldError) -> Double? {
    switch node.kind {
    case .number:
      return try JSONReadings.field(name) { () throws(JSONError) in try node.double() }
    case .string:
      var numbers = NumberReader()
      numbers.mark = options.decimalMark
      // Versions and addresses have several points.
      guard numbers.mark == .comma || text.contains(",") || text.count(where: { $0 == "." }) < 2,
        case .number(let number, "")? = try? numbers.read(text, of: name)
      else { return nil }
      return number
    case .bool: return text == "true" ? 1 : 0
    case .null, .array, .object: return nil
    }
  }
}
