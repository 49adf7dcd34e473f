import RaftPlatform

/// Zeroed memory of a fixed size; a large block returns to the system as soon as it is released.
///
/// The allocator would keep freed memory that lies between live allocations.
package final class MemoryBlock: @unchecked Sendable {
  package let bytes: UnsafeMutableRawBufferPointer
  private let isMapped: Bool

  package init(byteCount: Int) {
    let (access, flags) = (PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANON)
    let start = byteCount >= 1 << 14 ? mmap(nil, byteCount, access, flags, -1, 0) : nil
    self.isMapped = start != nil && Int(bitPattern: start) != -1
    if self.isMapped {
      self.bytes = UnsafeMutableRawBufferPointer(start: start, count: byteCount)
    } else {
      self.bytes = .allocate(byteCount: byteCount, alignment: 8)
      self.bytes.initializeMemory(as: UInt8.self, repeating: 0)
    }
  }

  deinit {
    if self.isMapped {
      munmap(self.bytes.baseAddress, self.bytes.count)
    } else {
      self.bytes.deallocate()
    }
  }
}
