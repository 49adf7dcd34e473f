#if SQLite
import Raft

/// Asks a peer for those versions of some pages whose hashes have a given sum.
///
/// The response is their contents without trailers, in order; it is empty if the peer lacks them.
struct PageRequest: Codable, Equatable {
  static let pagesMax = 64

  var pages: [UInt32]
  var checksum: UInt64

  /// The pages of a response; `nil` unless they are the requested versions.
  func pages(in response: [UInt8]) -> [(number: Int, page: Page)]? {
    guard response.count == self.pages.count * Page.contentSize else { return nil }
    var (found, sum): ([(number: Int, page: Page)], UInt64) = ([], 0)
    for (index, number) in self.pages.enumerated() {
      let page = Page()
      let content = Array(response[(index * Page.contentSize)...].prefix(Page.contentSize))
      page.start.copyMemory(from: content, byteCount: content.count)
      sum &+= page.hash(as: Int(number))
      found.append((Int(number), page))
    }
    return sum == self.checksum ? found : nil
  }

  /// Searches the database file, and then each later state in the write-ahead log.
  func response(from files: PageFiles) throws -> [UInt8] {
    guard self.pages.count <= Self.pagesMax, !self.pages.contains(0) else { return [] }
    var versions: [Int: (content: [UInt8], hash: UInt64)] = [:]
    var sum: UInt64 = 0
    func take(_ page: Page, as number: Int) {
      let hash = page.hash(as: number)
      sum &+= hash &- (versions[number]?.hash ?? 0)
      versions[number] = (Array(page.bytes[..<Page.contentSize]), hash)
    }
    let page = Page()
    for number in self.pages {
      _ = try files.read(Int(number), into: page)
      take(page, as: Int(number))
    }
    // Frames that were copied, or are left from an earlier log, can have older versions.
    try files.forEachFrame(in: 1..<Int(Int32.max)) { number, page in
      guard sum != self.checksum else { return false }
      if versions[number] != nil { take(page, as: number) }
      return true
    }
    return sum == self.checksum ? self.pages.flatMap { versions[Int($0)]?.content ?? [] } : []
  }
}
#endif
