/// Returns the pages of a live allocation to the system.
package enum DiscardedMemory {
  /// A multiple of the size of a page on all systems.
  package static let alignment = 1 << 16

  /// Frees the whole pages among these bytes, whose content is then undefined.
  package static func discard(_ bytes: UnsafeRawBufferPointer) {
    guard let base = bytes.baseAddress else { return }
    let start = (Int(bitPattern: base) + Self.alignment - 1) & -Self.alignment
    let end = (Int(bitPattern: base) + bytes.count) & -Self.alignment
    guard start < end, let pages = UnsafeMutableRawPointer(bitPattern: start) else { return }
    #if os(Linux)
    _ = madvise(pages, end - start, MADV_DONTNEED)
    #else
    _ = madvise(pages, end - start, MADV_FREE)
    #endif
  }
}
