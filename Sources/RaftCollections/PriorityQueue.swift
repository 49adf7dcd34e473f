/// A binary heap that returns its smallest element first.
public struct PriorityQueue<Element: Comparable> {
  @usableFromInline var heap: [Element]

  /// Creates a queue of these elements.
  @inlinable
  public init(_ elements: [Element] = []) {
    // A sorted array is a heap.
    self.heap = elements.sorted()
  }

  /// The elements in no particular order.
  @inlinable public var unordered: [Element] { self.heap }
  /// The smallest element.
  @inlinable public var min: Element? { self.heap.isEmpty ? nil : self.heap[0] }

  /// Adds an element, in logarithmic time.
  @inlinable
  public mutating func insert(_ element: Element) {
    var index = self.heap.count
    self.heap.append(element)
    while index > 0, case let parent = (index - 1) / 2, element < self.heap[parent] {
      self.heap[index] = self.heap[parent]
      index = parent
    }
    self.heap[index] = element
  }

  /// Removes and returns the smallest element, in logarithmic time.
  @inlinable @discardableResult
  public mutating func popMin() -> Element? {
    guard let min = self.min, let last = self.heap.popLast() else { return nil }
    let count = self.heap.count
    var index = 0
    while case var child = 2 * index + 1, child < count {
      if child + 1 < count, self.heap[child + 1] < self.heap[child] { child += 1 }
      guard self.heap[child] < last else { break }
      self.heap[index] = self.heap[child]
      index = child
    }
    if count > 0 { self.heap[index] = last }
    return min
  }
}
