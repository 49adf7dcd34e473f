extension ItemWriter {
  private struct Name: Hashable {
    let container: Int
    let key: ArraySlice<UInt8>
  }

  /// The item of a slot, put together from its pieces.
  func rearranged(_ base: Int) -> [UInt8] {
    let elements = self.elements(after: base)
    var item: [UInt8] = []
    // `nil` stands for the end of a container.
    var pending: [Int?] = [base]
    while let next = pending.popLast() {
      guard let number = next else {
        item.append(ItemLayout.end)
        continue
      }
      let slot = self.slots[number]
      if number != base { item += self.bytes[slot.key] }
      switch slot.content {
      case .scalar, .finished: item += self.bytes[slot.value]
      case .nothing, .map, .array:
        item.append(slot.content == .array ? ItemLayout.array : ItemLayout.map)
        pending.append(nil)
        for element in self.ordered(elements[number - base], of: slot).reversed() {
          pending.append(element)
        }
      }
    }
    return item
  }

  /// The elements of each slot from `base` on.
  ///
  /// As with Foundation's coders, a key keeps its last value, and a nested container that is
  /// requested again is continued.
  private func elements(after base: Int) -> [[Int]] {
    var elements = [[Int]](repeating: [], count: self.slots.count - base)
    var continued = Array(elements.indices)
    var positions: [Name: Int] = [:]
    for number in (base + 1)..<self.slots.count {
      let slot = self.slots[number]
      let container = continued[slot.parent - base]
      let name = Name(container: container, key: self.bytes[slot.key])
      guard !slot.key.isEmpty, let position = positions[name] else {
        if !slot.key.isEmpty { positions[name] = elements[container].count }
        elements[container].append(number)
        continue
      }
      let earlier = elements[container][position]
      if !slot.continues {
        elements[container][position] = number
      } else if self.slots[earlier].content == slot.content {
        continued[number - base] = earlier - base
      } else {
        self.fail("a nested container has the key of another value")
      }
    }
    return elements
  }

  private func ordered(_ elements: [Int], of container: Slot) -> [Int] {
    guard container.sortedGroup > 0 else { return elements }
    let size = container.content == .map ? 1 : Int(container.sortedGroup)
    func bytes(_ position: Int) -> ArraySlice<UInt8> {
      let slot = self.slots[elements[position]]
      return self.bytes[slot.key.isEmpty ? slot.value : slot.key]
    }
    return stride(from: 0, to: elements.count, by: size)
      .sorted { bytes($0).lexicographicallyPrecedes(bytes($1)) }
      .flatMap { elements[$0...].prefix(size) }
  }
}
