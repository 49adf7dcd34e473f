#if SQLite
import CSQLite
package import Raft
import RaftConcurrency

/// Replaces corrupt pages of the database file by those of a peer, while the read that found one waits.
///
/// The checksum of a state is the sum of the hashes of its pages. Less the hashes of the intact pages, it
/// identifies the content of the others, whatever the position of the peer that sends them. Only a checkpoint
/// changes what the file must hold, so none runs during a repair.
final class PageRepair: Sendable {
  private typealias Responses = [(peer: NodeID, response: [UInt8])]

  private struct Obstacle: Error, CustomStringConvertible {
    let description: String

    init(_ description: String) { self.description = description }
  }

  let files: PageFiles
  let peers = Guarded<RepairPeers?>(nil)
  /// For how long a request is repeated, since peers may be starting or behind.
  let timeout = Guarded(Duration.seconds(5))
  private let failure = Guarded<(finding: String, time: ContinuousClock.Instant)?>(nil)
  private let lock = Monitor(())

  init(of path: String) { self.files = PageFiles(at: path) }

  /// Which page was last found corrupt, and why it was not repaired.
  var finding: String? { self.failure.withLock { $0?.finding } }

  func noteFailure(of page: String, because reason: String) {
    let finding = "\(page) has a wrong checksum, and was not fetched from a peer: \(reason)"
    self.failure.withLock { $0 = (finding, .now) }
  }

  /// Runs the body while no repair runs.
  func excluded<Value>(_ body: () throws(StorageError) -> Value) throws(StorageError) -> Value {
    try self.lock.withLongLock { (_) throws(StorageError) in try body() }
  }

  /// Waits for a running repair, and allows no other until a database is opened.
  func close() { self.lock.withLongLock { _ in self.files.committed.withLock { $0 = nil } } }

  /// Repairs this page and all other corrupt ones; blocks, and returns whether to read it again.
  func repair(pageAt offset: Int) -> Bool {
    let start = ContinuousClock.now
    return self.lock.withLongLock { _ in
      // Reads that have waited for a repair share its outcome.
      if let time = self.failure.withLock({ $0?.time }), time > start { return false }
      do { try self.repair(offset / Page.size + 1) } catch {
        self.noteFailure(of: "the page at byte \(offset)", because: "\(error)")
        return false
      }
      return true
    }
  }

  private func repair(_ number: Int) throws {
    guard let peers = self.peers.withLock({ $0 }) else { throw Obstacle("repairs are turned off") }
    guard let committed = self.files.committed.withLock({ $0 }) else {
      throw Obstacle("the database cannot be opened without it")
    }
    guard let state = committed.state else {
      throw Obstacle("the replicas' files differ as long as each runs the commands itself")
    }
    guard try self.files.read(number, into: Page()) != .intact else { return }
    guard number != state.statePage else { throw Obstacle("it holds this replica's own position") }
    var (request, blank) = try self.scan(
      state, logged: self.files.hashes(ofFrames: committed.frames))
    guard request.pages.count <= PageRequest.pagesMax else {
      throw Obstacle("more than \(PageRequest.pagesMax) pages are corrupt")
    }
    // If there are too many of these, a response fits only if all of them are intact.
    if request.pages.count + blank.pages.count <= PageRequest.pagesMax {
      request.pages += exchange(&blank.pages, with: [])
      request.checksum &+= blank.checksum
    }
    guard request.pages.contains(UInt32(number)) else {
      throw Obstacle("it has changed since the read began")
    }
    let (peer, pages) = try self.fetch(request, from: peers)
    try self.files.withFile { try PageFiles.replace(pages, in: $0) }
    for number in blank.pages { try self.files.writeTrailer(of: Int(number), isRight: true) }
    let what = pages.count == 1 ? "page \(number)" : "\(pages.count) pages"
    peers.didRepair("\(what) of \(self.files.path)", peer, pages.count * Page.size)
  }

  /// Gives all pages with a blank end their trailers if the state is intact, and else makes this one corrupt.
  ///
  /// It blocks, and does nothing unless the checksum of the state covers the page in the database file.
  ///
  /// - Returns: `false` if the page needs a repair now.
  func checkBlankEnd(ofPageAt offset: Int) throws -> Bool {
    let number = offset / Page.size + 1
    return try self.lock.withLongLock { _ in
      guard let committed = self.files.committed.withLock({ $0 }), let state = committed.state,
        state.has(number), try self.files.read(number, into: Page()) == .blankEnd,
        case let logged = try self.files.hashes(ofFrames: committed.frames), logged[number] == nil
      else { return true }
      let (corrupt, blank) = try self.scan(state, logged: logged)
      guard corrupt.pages.isEmpty, corrupt.checksum == 0 else {
        try self.files.writeTrailer(of: number, isRight: false)
        return false
      }
      for number in blank.pages { try self.files.writeTrailer(of: Int(number), isRight: true) }
      return true
    }
  }

  /// Reads all pages of a state; the checksum of the corrupt ones assumes that all others are intact.
  private func scan(_ state: PageState, logged: [Int: UInt64]) throws
    -> (corrupt: PageRequest, blank: PageRequest)
  {
    var corrupt = PageRequest(pages: [], checksum: state.checksum)
    var blank = PageRequest(pages: [], checksum: 0)
    let page = Page()
    for number in 1...state.pageCount where state.has(number) {
      if let hash = logged[number] {
        corrupt.checksum &-= hash
        continue
      }
      switch try self.files.read(number, into: page) {
      case .intact: corrupt.checksum &-= page.hash(as: number)
      case .corrupt: corrupt.pages.append(UInt32(number))
      case .blankEnd:
        blank.pages.append(UInt32(number))
        blank.checksum &+= page.hash(as: number)
      }
    }
    corrupt.checksum &-= blank.checksum
    return (corrupt, blank)
  }

  private func fetch(_ request: PageRequest, from peers: RepairPeers) throws
    -> (peer: NodeID, pages: [(number: Int, page: Page)])
  {
    var writer = PayloadWriter()
    writer.encode(request)
    let (bytes, deadline) = (writer.bytes, ContinuousClock.now + self.timeout.withLock { $0 })
    TestThread.time?.willBlock()
    while true {
      let result = Monitor<Responses?>(nil)
      Task.detached {
        let responses = await peers.ask(bytes)
        result.withLock { $0 = responses }
        result.wake()
      }
      let responses: Responses = result.wait(atMost: 10_000_000_000) { $0 } ?? []
      for (peer, response) in responses {
        if let pages = request.pages(in: response) { return (peer, pages) }
      }
      guard ContinuousClock.now < deadline else {
        throw Obstacle(
          responses.isEmpty
            ? "none responded (they may be down, or of an older release)"
            : "none that responded has a version that fits this database (it may have changed since, "
              + "or many pages may be zeroed)"
        )
      }
      sqlite3_sleep(500)
    }
  }

  /// Runs a body that blocks; `nil` if it throws, or the system provides no thread.
  static func onThread<Value: Sendable>(_ body: @escaping @Sendable () throws -> Value) async
    -> Value?
  {
    try? await WorkerThread(named: "raft-repair").run(orThrow: StorageError.storeClosed, body)
  }
}

extension SQLiteStore: RepairableState {
  package func allowRepairs(with peers: RepairPeers) {
    self.layer.repair.peers.withLock { $0 = peers }
  }

  /// Neither wakes the database nor waits for its own repair, so replicas can repair each other.
  package func respond(toRepair request: [UInt8]) async -> [UInt8]? {
    await PageRepair.onThread { [files = self.layer.repair.files] in
      var reader = PayloadReader(request)
      return try reader.decode(PageRequest.self).response(from: files)
    }
  }
}
#endif
