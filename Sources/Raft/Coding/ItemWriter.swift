/// Writes one value as a data item, while the value fills its containers.
///
/// Bytes are appended as they come, and a container ends as soon as something follows it. But
/// `Codable` lets a value return to an earlier container, or repeat a key. So each piece is noted
/// in a *slot* until the `encode(to:)` that wrote it returns, and the pieces are rearranged then if
/// necessary. What has no meaning as an item is a *fault*, and the value is rejected.
final class ItemWriter {
  /// The slot of one value, or of consecutive finished elements of an array.
  struct Slot {
    enum Content { case nothing, map, array, scalar, finished }

    let serial: Int
    /// The slot of the container; -1 for the whole value.
    let parent: Int
    /// The number of containers around the value.
    let depth: Int
    /// The position among the elements of the container.
    let index: Int
    /// The bytes of the key; empty outside of maps.
    let key: Range<Int>
    /// A hash of the container and the key; 0 outside of maps.
    let hash: UInt64
    /// The bytes of a scalar or finished value.
    var value: Range<Int>
    /// The number of elements.
    var count = 0
    var content = Content.nothing
    /// Whether the end of the bytes is inside this value.
    var isOpen = true
    /// Whether it continues an earlier container with its key, instead of replacing it.
    var continues = false
    /// The elements are sorted in groups of this size; 0 keeps their order.
    var sortedGroup: UInt8 = 0
  }

  /// Refers to a slot; the serial number tells whether that was reused.
  struct SlotReference {
    let slot: Int
    let serial: Int

    static let root = SlotReference(slot: 0, serial: 0)
    static let invalid = SlotReference(slot: -1, serial: -1)
  }

  /// The state of one call of `encode(to:)`.
  struct Frame {
    /// The slot of its value; all later slots belong to it.
    let base: Int
    var isInOrder = true
  }

  // One thread uses a writer, and no access spans a call of the application.
  @exclusivity(unchecked) var bytes: [UInt8] = []
  @exclusivity(unchecked) private(set) var slots: [Slot] = []
  @exclusivity(unchecked) private var frame = Frame(base: 0)
  /// The innermost open slot.
  @exclusivity(unchecked) private var innermost = 0
  @exclusivity(unchecked) private var serial = 0
  @exclusivity(unchecked) private(set) var fault: (any Error)?
  /// Objects that are being encoded at a great depth.
  var objects: Set<ObjectIdentifier> = []
  /// What the innermost `encode(to:)` has written so far.
  @exclusivity(unchecked) var keys = EncodedKeys(slot: -1)
  @exclusivity(unchecked) private var doubts = FieldDoubts()
  /// Whether the keys of each value are held against its stored properties.
  let checksFields: Bool
  /// Takes the long collections; `nil` if the whole value is written.
  let parts: DeferredParts?
  let isCanonical: Bool
  private let depthMax: Int
  /// Keeps clients from choosing keys that collide in a table.
  private static let salt = UInt64(truncatingIfNeeded: 0.hashValue) | 1

  /// Appends the item of a value, or nothing if it throws.
  ///
  /// - Returns: The types that may have lost a field, if `checksFields` is set.
  @discardableResult
  static func append(
    _ value: some Encodable, to bytes: inout [UInt8], depthMax: Int = .max,
    isCanonical: Bool = false, checksFields: Bool = false, parts: DeferredParts? = nil
  ) throws -> FieldDoubts {
    let start = bytes.count
    return try CodingStack.run(CodingStack.writing) {
      parts?.removeAll()
      let items = ItemWriter(
        start: start, depthMax: depthMax, isCanonical: isCanonical, checksFields: checksFields,
        parts: parts)
      swap(&items.bytes, &bytes)
      defer {
        swap(&items.bytes, &bytes)
        items.slots = []
      }
      do {
        try ItemEncoder(items: items, reference: .root).encode(value)
        items.finishFrame()
        if let fault = items.fault { throw fault }
      } catch {
        items.bytes.removeLast(items.bytes.count - start)
        throw items.fault ?? error
      }
      return items.doubts
    }
  }

  private init(
    start: Int, depthMax: Int, isCanonical: Bool, checksFields: Bool, parts: DeferredParts?
  ) {
    self.checksFields = checksFields
    self.parts = parts
    self.depthMax = depthMax
    self.isCanonical = isCanonical
    self.slots.reserveCapacity(10)
    let empty = start..<start
    self.slots.append(
      Slot(
        serial: 0, parent: -1, depth: parts?.path.count ?? 0, index: 0, key: empty, hash: 0,
        value: empty, count: parts?.firstIndex ?? 0))
  }

  /// Notes the first fault.
  func fail(_ text: String) {
    if self.fault == nil { self.fault = CodingFault(text) }
  }

  /// Throws after a fault, also one that the value has caught, and if the stack is low.
  func check() throws {
    if self.fault == nil, CodingStack.isLow { self.fault = CodingStack.Exhausted() }
    if let fault = self.fault { throw fault }
  }

  // MARK: Slots

  @inline(__always)
  private func exists(_ reference: SlotReference) -> Bool {
    reference.slot >= 0 && reference.slot < self.slots.count
      && self.slots[reference.slot].serial == reference.serial
  }

  func count(at reference: SlotReference) -> Int {
    self.exists(reference) ? self.slots[reference.slot].count : 0
  }
  func depth(at reference: SlotReference) -> Int {
    self.exists(reference) ? self.slots[reference.slot].depth : 0
  }

  /// The keys on the way to a value.
  func path(to reference: SlotReference) -> [any CodingKey] {
    var keys: [ItemKey] = []
    var number = self.exists(reference) ? reference.slot : 0
    while number > 0 {
      let slot = self.slots[number]
      let head = ItemHead(at: slot.key.lowerBound, in: self.bytes, upTo: slot.key.upperBound)
      let name = head.map { self.bytes[$0.end..<slot.key.upperBound] }
      keys.append(name.map { .name(String(decoding: $0, as: UTF8.self)) } ?? .index(slot.index))
      number = slot.parent
    }
    return (self.parts?.path ?? []) + keys.reversed()
  }

  /// Prepares to append to a value; `false` after a fault.
  @inline(__always)
  private func move(to reference: SlotReference) -> Bool {
    guard self.fault == nil else { return false }
    guard self.exists(reference), reference.slot >= self.frame.base,
      self.slots[reference.slot].content != .finished
    else {
      self.fail("a container is used outside of the encode(to:) that created it")
      return false
    }
    if !self.slots[reference.slot].isOpen { self.frame.isInOrder = false }
    if self.frame.isInOrder, self.innermost > reference.slot { self.close(inside: reference.slot) }
    return true
  }

  private func close(inside slot: Int) {
    while self.innermost > slot {
      switch self.slots[self.innermost].content {
      case .nothing: self.bytes += [ItemLayout.map, ItemLayout.end]
      case .map, .array: self.bytes.append(ItemLayout.end)
      case .scalar, .finished: break
      }
      self.slots[self.innermost].isOpen = false
      self.innermost = self.slots[self.innermost].parent
    }
  }

  // MARK: Values

  /// Makes a value a map or an array, unless it is one already.
  func open(_ content: Slot.Content, at reference: SlotReference) {
    guard self.move(to: reference), self.slots[reference.slot].content != content else { return }
    guard self.slots[reference.slot].content == .nothing else {
      return self.fail("a value has two kinds of containers")
    }
    self.slots[reference.slot].content = content
    self.bytes.append(content == .map ? ItemLayout.map : ItemLayout.array)
  }

  /// Has the elements of a container sorted.
  func sort(_ reference: SlotReference, inGroupsOf size: UInt8) {
    guard self.move(to: reference) else { return }
    self.slots[reference.slot].sortedGroup = size
    self.frame.isInOrder = false
  }

  /// Begins the next element of a map, or without a name of an array.
  func element(of reference: SlotReference, named name: String? = nil, continues: Bool = false)
    -> SlotReference
  {
    guard self.move(to: reference) else { return .invalid }
    let depth = self.slots[reference.slot].depth + 1
    if depth > self.depthMax { self.fail("it is nested more than \(self.depthMax) levels deep") }
    let start = self.bytes.count
    var hash: UInt64 = 0
    if let name {
      self.bytes.appendItem(name)
      hash = self.bytes.hash(of: start..<self.bytes.count, after: UInt64(reference.slot)) | 1
    }
    let end = self.bytes.count
    self.serial += 1
    self.innermost = self.slots.count
    let slot = Slot(
      serial: self.serial, parent: reference.slot, depth: depth,
      index: self.slots[reference.slot].count,
      key: start..<end, hash: hash, value: end..<end, continues: continues)
    self.slots.append(slot)
    self.slots[reference.slot].count += 1
    return SlotReference(slot: self.innermost, serial: self.serial)
  }

  /// Writes a value that is no container.
  func write(at reference: SlotReference, _ body: (inout [UInt8]) -> Void) throws {
    if self.move(to: reference), self.slots[reference.slot].content != .nothing {
      self.fail("two values are written in one place")
    }
    try self.check()
    let start = self.bytes.count
    body(&self.bytes)
    self.slots[reference.slot].content = .scalar
    self.slots[reference.slot].value = start..<self.bytes.count
  }

  /// Gives the `nil` that was just written for this value its level, if it has one.
  @inline(__always)
  func noteNilLevel<Value>(of value: Value, at reference: SlotReference) {
    if self.bytes.last.flatMap(ItemLayout.nilLevel) != nil {
      self.setNilLevel(of: value, at: reference)
    }
  }

  @inline(never)
  private func setNilLevel<Value>(of value: Value, at reference: SlotReference) {
    guard self.exists(reference),
      self.slots[reference.slot].value == (self.bytes.count - 1)..<self.bytes.count,
      Value.self is any NestableOptional.Type,
      let level = (value as? any NestableOptional)?.nilLevel, level > 0
    else { return }
    guard level <= ItemLayout.nilLevelMax else { return self.fail("too many nested optionals") }
    self.bytes[self.bytes.count - 1] = ItemLayout.simple + UInt8(level)
  }

  /// Runs the body, which encodes this value, and notes whether its keys leave a doubt.
  @inline(__always)
  func checkingFields<Value>(
    of value: Value, at reference: SlotReference, _ body: () throws -> Void
  )
    rethrows
  {
    var outer = exchange(&self.keys, with: EncodedKeys(slot: reference.slot))
    if outer.slot == reference.slot { outer.substitute = Value.self }
    defer { self.keys = outer }
    let doubtCount = self.doubts.count
    try body()
    guard self.exists(reference) else { return }
    let coverage = self.keys.coverage(of: value, self.slots[reference.slot].content)
    if case .complete = coverage, self.doubts.count == doubtCount { return }
    self.doubts.note(type(of: value), coverage)
  }

  // MARK: Deferred collections

  /// Whether the value in this slot has no bytes yet, so that a placeholder can stand for it.
  func canDefer(at reference: SlotReference) -> Bool {
    guard self.exists(reference), reference.slot == self.innermost,
      reference.slot == self.slots.count - 1,
      reference.slot >= self.frame.base, self.frame.isInOrder
    else { return false }
    return self.slots[reference.slot].content == .nothing
      && self.slots[reference.slot].depth <= DeferredParts.depthMax
  }

  /// Removes the container that was begun at `start`, in a slot that ``canDefer(at:)`` allowed.
  func removeContainer(at reference: SlotReference, from start: Int) {
    self.bytes.removeLast(self.bytes.count - start)
    self.slots.removeLast(self.slots.count - reference.slot - 1)
    self.slots[reference.slot].content = .nothing
    self.slots[reference.slot].count = 0
    self.innermost = reference.slot
  }

  // MARK: Frames

  /// Encodes the element that was just begun; it is removed if it throws.
  func encode(_ value: some Encodable, asElement reference: SlotReference) throws {
    try self.check()
    let parent = self.slots[reference.slot].parent
    defer { self.innermost = parent }
    let start = self.bytes.count
    if self.bytes.appendPlain(value) {
      self.slots[reference.slot].content = .finished
      self.slots[reference.slot].value = start..<self.bytes.count
    } else {
      let outer = self.frame
      self.frame = Frame(base: reference.slot)
      defer { self.frame = outer }
      do {
        try ItemEncoder(items: self, reference: reference).encode(value)
      } catch {
        self.bytes.removeSubrange(self.slots[reference.slot].key.lowerBound...)
        self.slots.removeSubrange(reference.slot...)
        self.slots[parent].count -= 1
        throw error
      }
      self.finishFrame()
    }
    // A long array needs only one slot.
    let before = self.slots[reference.slot - 1]
    if before.key.isEmpty, before.content == .finished, before.parent == parent,
      before.value.upperBound == self.slots[reference.slot].value.lowerBound,
      self.slots[parent].sortedGroup == 0
    {
      self.slots[reference.slot - 1].value = before.value.lowerBound..<self.bytes.count
      self.slots.removeLast()
    }
  }

  /// Makes the bytes of the frame one item, and drops the slots inside it.
  private func finishFrame() {
    guard self.fault == nil else { return }
    let base = self.frame.base
    let start = self.slots[base].key.upperBound
    if self.frame.isInOrder, !self.mayRepeatKeys(after: base) {
      self.close(inside: base - 1)
    } else {
      let item = self.rearranged(base)
      self.bytes.replaceSubrange(start..., with: item)
    }
    self.slots.removeLast(self.slots.count - base - 1)
    self.slots[base].content = .finished
    self.slots[base].value = start..<self.bytes.count
  }

  private func mayRepeatKeys(after base: Int) -> Bool {
    let numbers = (base + 1)..<self.slots.count
    guard numbers.count > 1 else { return false }
    if numbers.count > 16 {
      // The hashes are mixed already, so they index a table that is at most half full.
      let bits = Int.bitWidth - (2 * numbers.count).leadingZeroBitCount
      var seen = [UInt64](repeating: 0, count: 1 << bits)
      for number in numbers where self.slots[number].hash != 0 {
        let hash = self.slots[number].hash
        var reference = Int((hash &* Self.salt) >> (64 - bits))
        while seen[reference] != 0 {
          if seen[reference] == hash { return true }
          reference = (reference + 1) & (seen.count - 1)
        }
        seen[reference] = hash
      }
      return false
    }
    for number in numbers where self.slots[number].hash != 0 {
      for other in (base + 1)..<number where self.slots[other].hash == self.slots[number].hash {
        return true
      }
    }
    return false
  }
}

/// Why a value cannot be written.
struct CodingFault: Error, CustomStringConvertible {
  let description: String

  init(_ description: String) { self.description = description }
}
