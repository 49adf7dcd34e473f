/// A queue in a ring buffer, with value semantics and indices from 0.
///
/// Appending takes amortized constant time. Removing at either end takes constant time and releases
/// the element at once. Only ``shrink()`` shrinks the buffer, so a queue in steady use does not allocate.
///
/// The types of this module are public so that other modules can specialize them.
public struct Deque<Element>: RandomAccessCollection, MutableCollection {
  /// The capacity is 0 or a power of two, and `mask` is one less.
  @usableFromInline typealias Header = (mask: Int, head: Int, count: Int)

  @usableFromInline
  final class Storage: ManagedBuffer<Header, Element> {
    /// The header; access through a pointer needs no exclusivity check.
    @inlinable var ring: UnsafeMutablePointer<Header> {
      self.withUnsafeMutablePointerToHeader { $0 }
    }

    @inlinable
    static func make(capacity: Int) -> Storage {
      let buffer = self.create(minimumCapacity: capacity) { _ in (capacity - 1, 0, 0) }
      return unsafeDowncast(buffer, to: Storage.self)
    }

    @inlinable
    func slot(_ index: Int) -> UnsafeMutablePointer<Element> {
      self.withUnsafeMutablePointers { $1 + (($0.pointee.head &+ index) & $0.pointee.mask) }
    }

    @inlinable
    deinit {
      for index in 0..<self.ring.pointee.count { self.slot(index).deinitialize(count: 1) }
    }
  }

  @usableFromInline var storage: Storage

  /// Creates an empty queue.
  @inlinable
  public init() {
    self.storage = .make(capacity: 0)
  }

  /// Always 0.
  @inlinable public var startIndex: Int { 0 }
  /// The number of elements.
  @inlinable public var endIndex: Int { self.count }
  /// The number of elements.
  @inlinable public var count: Int {
    self.storage.withUnsafeMutablePointerToHeader { $0.pointee.count }
  }

  /// The element at this distance from the front; accessed in place.
  @inlinable
  public subscript(index: Int) -> Element {
    unsafeAddress { UnsafePointer(self.occupiedSlot(index)) }
    unsafeMutableAddress {
      self.makeUnique()
      return self.occupiedSlot(index)
    }
  }

  /// Adds an element at the back.
  @inlinable
  public mutating func append(_ element: consuming Element) {
    self.makeUnique()
    let count = self.count
    if count > self.storage.ring.pointee.mask { self.reallocate(capacity: Swift.max(2, 2 * count)) }
    self.storage.slot(count).initialize(to: element)
    self.storage.ring.pointee.count = count &+ 1
  }

  /// Removes and returns the first element, which must exist.
  @inlinable @discardableResult
  public mutating func removeFirst() -> Element {
    self.makeUnique()
    let element = self.occupiedSlot(0).move()
    self.storage.ring.pointee.head &+= 1
    self.storage.ring.pointee.count &-= 1
    return element
  }

  /// Removes and returns the last element, which must exist.
  @inlinable @discardableResult
  public mutating func removeLast() -> Element {
    self.makeUnique()
    let element = self.occupiedSlot(self.count &- 1).move()
    self.storage.ring.pointee.count &-= 1
    return element
  }

  /// Removes and returns the first element, if there is one.
  @inlinable
  public mutating func popFirst() -> Element? {
    self.isEmpty ? nil : .some(self.removeFirst())
  }

  /// Removes the elements that satisfy the predicate, by default all; keeps the order of the rest.
  @inlinable
  public mutating func removeAll(where shouldBeRemoved: (Element) -> Bool = { _ in true }) {
    for _ in 0..<self.count {
      let element = self.removeFirst()
      if !shouldBeRemoved(element) { self.append(element) }
    }
  }

  /// Frees most of a large buffer that is less than a quarter full; takes amortized constant time.
  @inlinable
  public mutating func shrink() {
    let capacity: Int = self.storage.ring.pointee.mask &+ 1
    var reduced: Int = capacity
    while reduced > 64, self.count < reduced / 4 { reduced /= 2 }
    if reduced < capacity { self.reallocate(capacity: reduced) }
  }

  @inlinable
  func occupiedSlot(_ index: Int) -> UnsafeMutablePointer<Element> {
    precondition(UInt(bitPattern: index) < UInt(bitPattern: self.count), "index out of range")
    return self.storage.slot(index)
  }

  @inlinable @inline(__always)
  mutating func makeUnique() {
    if isKnownUniquelyReferenced(&self.storage) { return }
    self.reallocate(capacity: self.storage.ring.pointee.mask &+ 1)
  }

  /// Moves the elements to a new buffer, or copies them if the old one is shared.
  @inlinable @inline(never)
  mutating func reallocate(capacity: Int) {
    let isUnique = isKnownUniquelyReferenced(&self.storage)
    let (old, new) = (self.storage, Storage.make(capacity: capacity))
    for index in 0..<self.count {
      new.slot(index).initialize(to: isUnique ? old.slot(index).move() : old.slot(index).pointee)
    }
    new.ring.pointee.count = self.count
    if isUnique { old.ring.pointee.count = 0 }
    withExtendedLifetime(old) { self.storage = new }
  }
}

extension Deque: @unchecked Sendable where Element: Sendable {}
