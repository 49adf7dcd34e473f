#if SQLite
import Raft

/// The pages of a sleeping database: those that small changes have changed in memory, over its file.
///
/// A crash loses nothing by that, since the Raft log has all entries after the last sync. After any error,
/// the caller wakes the database, which can repair a page or name the fault.
final class SleepingPages: PageTarget {
  private(set) var state: PageState
  private(set) var changed: [Int: Page] = [:]
  private let repair: PageRepair

  /// The file must have all of the state.
  init(in state: PageState, _ repair: PageRepair) { (self.state, self.repair) = (state, repair) }

  func read(_ number: Int, into page: Page) throws(StorageError) {
    if let kept = self.changed[number] {
      return page.start.copyMemory(from: kept.start, byteCount: Page.size)
    }
    guard self.repair.hashes.has(number), (try? self.repair.files.read(number, into: page)) == true,
      self.repair.hashes.matches(page.bytes, as: number)
    else { throw StorageError.corruption(self.repair.files.path, "page \(number) is not intact") }
    page.start.storeBytes(of: 0, toByteOffset: Page.contentSize, as: UInt64.self)
  }

  func write(_ page: Page, as number: Int) {
    let kept = Page()
    kept.start.copyMemory(from: page.start, byteCount: Page.size)
    self.changed[number] = kept
  }

  /// Applies a whole change if the number of changed pages is then admitted; `false` if it is not.
  func apply(_ part: ChangePart, _ end: ChangePart.End, admits: (Int) -> Bool) -> Bool {
    let (former, page) = (self.changed, Page())
    var count = 0
    guard (try? part.forEachPage(using: page, load: { _ in count += 1 }, store: { _ in })) != nil,
      count <= PageBuffer.changePagesMax, end.state.pageCount >= self.state.pageCount,
      (try? self.state.apply(part, end, to: self, using: page)) != nil,
      admits(self.changed.count)
    else {
      self.changed = former
      return false
    }
    self.state = end.state
    return true
  }
}
#endif
