#if SQLite
import CRaftSQLite
package import Raft
import RaftConcurrency
import RaftFiles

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

  /// The obstacle that says nothing about the copies of the peers.
  static let silence = "none responded (they may be down, or of an older release)"

  let files: PageFiles
  let hashes: PageHashes
  let peers = Guarded<RepairPeers?>(nil)
  /// For how long a request is repeated, since peers may be behind; that begins when the cluster is back.
  let timeout = Guarded(Duration.seconds(5))
  /// Brings the hashes up to date before a page is judged.
  let prepare = GuardedClosure<@Sendable () -> Void>({})
  private let failure = Guarded<(finding: String, time: ContinuousClock.Instant)?>(nil)
  private let lock = Monitor(())

  init(of path: String) { (self.files, self.hashes) = (PageFiles(at: path), PageHashes(of: path)) }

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
  func close() {
    self.lock.withLongLock { _ in
      self.files.committed.withLock { $0 = nil }
      self.hashes.replace(with: nil)
    }
  }

  /// Finds the hashes of a database that was just opened: in their file if that fits, or else in all pages.
  ///
  /// - Returns: Whether their file fits.
  func loadHashes(_ committed: PageFiles.Committed, statePage: Int, position: LogID?) throws -> Bool
  {
    let (logged, page) = (try self.files.hashes(ofFrames: committed.frames), Page())
    let hasStatePage = try self.files.read(statePage, into: page)
    if let stored = self.hashes.stored() {
      var fits = hasStatePage && stored[statePage] == page.hash(as: statePage)
      let isByServer = !fits && ChecksumVFS.hasTrailer(page.bytes, at: (statePage - 1) * Page.size)
      let filed = isByServer ? StatePage.index(in: page).map { $0 &+ 1 } ?? 0 : .max
      if let state = committed.state {
        fits = fits && state.remainder { logged[$0] ?? stored[$0] } == 0
      } else if min(position.nextIndex.rawValue, filed) < stored.origin.nextIndex {
        throw StorageError.corruption(self.files.path, "it has lost writes that were synced")
      } else {
        // Each batch changes the state page, also in earlier releases, which leave the hashes alone.
        fits = fits && (stored.origin.isLogEmpty || !logged.isEmpty)
        // Another process may have kept the index, which hides what a crashed checkpoint has copied.
        fits = fits && committed.frames.lowerBound == 1
        // A `VACUUM` of `sqlite3` leaves page 1 without a trailer.
        fits =
          try fits && self.files.read(1, into: page)
          && (stored[1] == page.hash(as: 1) || ChecksumVFS.hasTrailer(page.bytes, at: 0))
      }
      if fits {
        self.hashes.replace(with: stored, isSaved: true)
        return true
      }
    }
    let (hashes, request) = try self.scan(committed, logged) { number, page in
      let offset = (number - 1) * Page.size
      guard try self.files.read(number, into: page) else { return false }
      // A page without a trailer may have lost its end, which only a checksum of the state can tell.
      return committed.state?.has(number) == true
        ? ChecksumVFS.hasTrailer(page.bytes, at: offset)
        : ChecksumVFS.isIntact(page.bytes, at: offset)
    }
    guard request?.pages.isEmpty != true else {
      throw StorageError.corruption(self.files.path, "its pages do not add up to its checksum")
    }
    self.hashes.replace(with: .init(hashes: hashes))
    return false
  }

  /// Repairs this page and all other corrupt ones; blocks, and returns whether to read it again.
  func repair(pageAt offset: Int) -> Bool {
    let start = ContinuousClock.now
    return self.lock.withLongLock { _ in
      // Reads that have waited for a repair share its outcome.
      if let time = self.failure.withLock({ $0?.time }), time > start { return false }
      self.prepare.current()
      do { try self.repair(offset / Page.size + 1) } catch {
        self.noteFailure(of: "the page at byte \(offset)", because: "\(error)")
        return false
      }
      return true
    }
  }

  private func repair(_ number: Int) throws {
    guard let committed = self.files.committed.withLock({ $0 }), var table = self.hashes.table
    else {
      throw Obstacle("the database cannot be opened without it")
    }
    func read(_ number: Int, into page: Page) -> Bool {
      (try? self.files.read(number, into: page)) == true && page.hash(as: number) == table[number]
    }
    guard !read(number, into: Page()) else { return }
    guard let state = committed.state else {
      throw Obstacle("the replicas' files differ as long as each runs the commands itself")
    }
    guard number != state.statePage else { throw Obstacle("it holds this replica's own position") }
    let found = try self.scan(committed, self.files.hashes(ofFrames: committed.frames), read)
    guard let request = found.request else {
      // The pages are right, so another program has made a checkpoint.
      table.hashes = found.hashes
      return self.hashes.replace(with: table)
    }
    guard let peers = self.peers.withLock({ $0 }) else { throw Obstacle("repairs are turned off") }
    guard request.pages.count <= PageRequest.pagesMax else {
      throw Obstacle("more than \(PageRequest.pagesMax) pages are corrupt")
    }
    guard request.pages.contains(UInt32(number)) else {
      throw Obstacle("it has changed since the read began")
    }
    let (peer, pages) = try self.fetch(request, from: peers)
    try self.files.replace(pages)
    for (number, page) in pages { self.hashes.note(page.bytes, as: number) }
    let what = pages.count == 1 ? "page \(number)" : "\(pages.count) pages"
    peers.didRepair("\(what) of \(self.files.path)", peer, pages.count * Page.size)
  }

  /// Hashes all pages of the file, and asks for the doubtful ones unless the state's checksum confirms them.
  ///
  /// - Parameter read: Reads a page, and returns whether it looks intact.
  private func scan(
    _ committed: PageFiles.Committed, _ logged: [Int: UInt64], _ read: (Int, Page) throws -> Bool
  ) throws -> (hashes: [UInt64], request: PageRequest?) {
    let fileCount = try self.files.withFile { try $0.size() } / Page.size
    var (hashes, doubtful, page): ([UInt64], [Int: UInt64], Page) = ([], [:], Page())
    for number in stride(from: 1, through: max(fileCount, committed.state?.pageCount ?? 0), by: 1) {
      let (isIntact, hash) = (try read(number, page), page.hash(as: number))
      hashes.append(isIntact ? hash : 0)
      if !isIntact, committed.state?.has(number) == true, logged[number] == nil {
        doubtful[number] = hash
      }
    }
    guard let state = committed.state else { return (hashes, nil) }
    let remainder = state.remainder { logged[$0] ?? hashes[$0 - 1] }
    guard remainder == doubtful.values.reduce(0, &+) else {
      return (
        hashes, PageRequest(pages: doubtful.keys.sorted().map(UInt32.init), checksum: remainder)
      )
    }
    for (number, hash) in doubtful { hashes[number - 1] = hash }
    return (hashes, nil)
  }

  private func fetch(_ request: PageRequest, from peers: RepairPeers) throws
    -> (peer: NodeID, pages: [(number: Int, page: Page)])
  {
    var writer = PayloadWriter()
    writer.encode(request)
    let (bytes, timeout) = (writer.bytes, self.timeout.withLock { $0 })
    var deadline = ContinuousClock.now + timeout
    var hasWaited = false
    defer { if hasWaited { peers.noteWait(nil) } }
    TestThread.time?.willBlock()
    while true {
      let result = Monitor<(Responses, Bool, Bool)?>(nil)
      Task.detached(executorPreference: TaskThreads.library) {
        let outcome = await (peers.ask(bytes), peers.exist(), peers.areAwaited())
        result.withLock { $0 = outcome }
        result.wake()
      }
      let (responses, hasPeers, areAwaited) =
        result.wait(atMost: 10_000_000_000) { $0 } ?? ([], true, false)
      guard hasPeers else { throw Obstacle("there is none") }
      for (peer, response) in responses {
        if let pages = request.pages(in: response) { return (peer, pages) }
      }
      if responses.isEmpty, areAwaited {
        (deadline, hasWaited) = (.now + timeout, true)
        peers.noteWait(
          "\(self.files.path) has corrupt pages, which only a peer can supply: start one")
      } else if ContinuousClock.now >= deadline {
        throw Obstacle(
          responses.isEmpty
            ? Self.silence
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

  /// Returns the pages that a peer asks for.
  ///
  /// It waits neither for the database nor for this replica's own repair, so two replicas can
  /// repair each other.
  package func respond(toRepair request: [UInt8]) async -> [UInt8]? {
    // Flushes pages that are only in memory, so that the peer finds them when it asks again.
    self.account?.withMachine(needsSlot: false) { [weak self] in
      if self?.hasDeferredPages == true { try? self?.wakeUp() }
    }
    return await PageRepair.onThread {
      [files = self.layer.repair.files, path = self.evidencePath] in
      var reader = PayloadReader(request)
      let request = try reader.decode(PageRequest.self)
      let response = try request.response(from: files)
      guard response.isEmpty else { return response }
      // The database that was moved aside may have the only other copy of those pages.
      let evidence = PageFiles(at: path)
      evidence.committed.withLock { $0 = PageFiles.Committed(state: nil, frames: 0..<0) }
      return (try? request.response(from: evidence)) ?? []
    }
  }
}
#endif
