import RaftConcurrency
import RaftPlatform

/// A memory-mapped file with an ``ApplyMarker`` for each replica of a process; FORMATS.md has the layout.
package final class MarkerFile: Sendable {
  private struct State {
    var mapping: FlightMapping
    /// The slots by their owners.
    var slots: [UInt64: Int] = [:]
    var free: [Int] = []

    var slotCount: Int {
      FlightMapping.byteCount(self.mapping.capacity) / 8 / ApplyMarker.wordCount
    }
  }

  /// Replicas repeat their interrupted entries one at a time, so that the next crash shows the cause.
  let trials = Permits(1)
  /// Whether the previous process has ended within any entry or command.
  private let hasCrashed: Bool
  private let path: String
  private let state: Guarded<State>

  /// Opens or creates the file; `nil` if that fails, which must not keep a node from running.
  package init?(path: String) {
    guard let mapping = Self.map(path, growing: false) else { return nil }
    var state = State(mapping: mapping)
    for slot in (0..<state.slotCount).reversed() {
      let owner = mapping.word(at: slot * ApplyMarker.wordCount + ApplyMarker.Word.owner.rawValue)
      if owner == 0 { state.free.append(slot) } else { state.slots[owner] = slot }
    }
    self.hasCrashed = state.slots.values.contains {
      mapping.word(at: $0 * ApplyMarker.wordCount) != 0
    }
    (self.path, self.state) = (path, Guarded(state))
  }

  private static func map(_ path: String, growing: Bool) -> FlightMapping? {
    let descriptor = open(path, O_RDWR | O_CREAT | O_CLOEXEC | O_NONBLOCK, 0o640)
    guard descriptor >= 0 else { return nil }
    if !growing { raft_overwrite_in_place(descriptor) }
    let found = max(Int(lseek(descriptor, 0, SEEK_END)), 0)
    let (least, size) = (FlightMapping.byteCount(0), growing ? 2 * found : found)
    // A file of another size has no markers. Space is reserved, since a write to the mapping on a
    // full disk would kill the process.
    guard size == 0 || size >= least && size.nonzeroBitCount == 1,
      raft_reserve(descriptor, Int64(max(size, least))) == 0
    else {
      close(descriptor)
      return nil
    }
    let capacity = max(size - least, 0) / FlightLayout.recordBytes
    let mapping = try? FlightMapping(capacity: capacity, path: path, descriptor: descriptor)
    mapping?.release()
    return mapping
  }

  /// The marker of a group's replica, which has applied at most this entry unless the marker knows more.
  func marker(of group: UInt64, through last: LogIndex?, clock: any NodeClock = SystemClock())
    -> ApplyMarker?
  {
    self.state.withLock { state in
      if state.slots[group &+ 1] == nil, state.free.isEmpty,
        let mapping = Self.map(self.path, growing: true)
      {
        let count = state.slotCount
        state.mapping = mapping
        state.free = (count..<state.slotCount).reversed()
      }
      guard let slot = state.slots[group &+ 1] ?? state.free.popLast() else { return nil }
      state.slots[group &+ 1] = slot
      return ApplyMarker(
        state.mapping, slot: slot, owner: group &+ 1, through: last, afterCrash: self.hasCrashed,
        clock: clock)
    }
  }

  /// Frees the marker of a replica that is deleted.
  package func remove(_ group: UInt64) {
    self.state.withLock { state in
      guard let slot = state.slots.removeValue(forKey: group &+ 1) else { return }
      for word in 0..<ApplyMarker.wordCount {
        state.mapping.store(0, at: slot * ApplyMarker.wordCount + word)
      }
      state.free.append(slot)
    }
  }
}

/// Names the entry or the command that a replica is applying, so that this survives a crash.
///
/// After two traps in the same one, starts hold it back. It is tried again by another build, or after a
/// process that has not crashed, since there may be a fix.
///
/// Other ends hold nothing back. But a kill for lack of memory looks like any other, so from the third in a
/// row on, the next attempt is delayed, and an operator has the time to skip it.
@usableFromInline
package final class ApplyMarker: Sendable {
  fileprivate enum Word: Int {
    /// An index plus one, a command with the highest bit set, or 0 between them.
    case item
    case owner
    /// One more than the highest index that may have been applied.
    case passed
    /// The item of the last trap.
    case suspect
    /// A byte each for whether that is held back, whether this process has trapped, and how many processes
    /// in a row have ended in one item without a trap; then the low bits of that item.
    case state
    case build, boot
    /// The first of the commands that are held back.
    case commands
  }

  fileprivate static let wordCount = 12
  private static let commandBit: UInt64 = 1 << 63
  private static let boot = raft_boot_number()
  /// The size of the program, which tells most builds apart, below the version of the file.
  private static let build: UInt64 = {
    var (path, status) = ([CChar](repeating: 0, count: Int(PATH_MAX)), stat())
    let size = raft_own_path(&path) == 0 && stat(path, &status) == 0 ? UInt64(status.st_size) : 0
    return 3 << 56 | size
  }()

  private let page: FlightMapping
  private let start: Int
  private let clock: any NodeClock
  private nonisolated(unsafe) let trapFlag: OpaquePointer?
  /// The item in which three or more processes were killed, or 0, and when its delay ends.
  private let delayedItem: UInt64
  private let delayEnd = Guarded<Instant?>(nil)
  /// How long the next attempt at that item waits.
  let delay: Duration
  /// The running command, during which entries may be applied; only for whoever has the machine.
  @exclusivity(unchecked) private nonisolated(unsafe) var command: UInt64 = 0
  /// The entry that the previous process was applying when it ended.
  let interrupted: LogIndex?
  /// The entry that has trapped in two processes.
  let held: LogIndex?
  /// The interrupted entry, if it is delayed.
  var delayed: LogIndex? { self.delayedItem == 0 ? nil : self.interrupted }
  /// The entry that may end this process: the interrupted one, or that which the previous one held back.
  let doubted: LogIndex?
  /// Whether the held one has ended a process even when it was only decoded.
  let trapsInDecoding: Bool

  fileprivate init(
    _ page: FlightMapping, slot: Int, owner: UInt64, through last: LogIndex?, afterCrash: Bool,
    clock: any NodeClock
  ) {
    let start = slot * Self.wordCount
    func word(_ word: Word) -> UInt64 { page.word(at: start + word.rawValue) }
    func index(_ item: UInt64) -> LogIndex? {
      (1...1 << 62).contains(item) ? LogIndex(item - 1) : nil
    }
    let (item, state) = (word(.item), word(.state))
    let (wasHeld, hasTrapped) = (state & 0xFF == 1, item != 0 && state >> 8 & 0xFF == 1)
    let goesOn = afterCrash && word(.build) == Self.build
    let isAgain = goesOn && hasTrapped && item == word(.suspect)
    (self.page, self.start, self.interrupted) = (page, start, index(item))
    self.held = isAgain || goesOn && wasHeld ? index(word(.suspect)) : nil
    self.doubted = index(item) ?? (wasHeld ? index(word(.suspect)) : nil)
    self.trapsInDecoding = isAgain && wasHeld
    // Unless they were synced, the words may be older than the log after a loss of power.
    let isCurrent = wasHeld || word(.boot) == Self.boot && Self.boot != 0
    let passed = max(
      word(.passed), isCurrent ? index(item)?.rawValue ?? 0 : last.map { $0.rawValue + 1 } ?? 0)
    // An entry that may have been applied cannot be skipped, so a delay would be of no use.
    let isKilled = goesOn && isCurrent && !hasTrapped && !wasHeld && item > passed
    let isSameItem = (state ^ item << 24) >> 24 == 0
    let kills = isKilled ? min(isSameItem ? Int(state >> 16 & 0xFF) : 0, 7) + 1 : 0
    (self.clock, self.delayedItem) = (clock, kills < 3 ? 0 : item)
    self.delay = kills < 3 ? .zero : .seconds(10 << (kills - 3))
    self.trapFlag = raft_add_trap_flag(
      UnsafeMutableRawPointer(page.words + start + Word.state.rawValue) + 1)
    self[.passed] = passed
    var commands = goesOn ? self.heldCommands : []
    if isAgain, item & Self.commandBit != 0 { commands.insert(item, at: 0) }
    for index in 0..<Self.wordCount - Word.commands.rawValue {
      page.store(commands.dropFirst(index).first ?? 0, at: start + Word.commands.rawValue + index)
    }
    if hasTrapped, self.held == nil { self[.suspect] = item }
    (self[.item], self[.owner], self[.build], self[.boot]) = (0, owner, Self.build, Self.boot)
    self[.state] = self.held != nil ? 1 : isKilled ? item << 24 | UInt64(kills) << 16 : 0
    if wasHeld || isAgain { self.sync() }
  }

  deinit { raft_remove_trap_flag(self.trapFlag) }

  private subscript(word: Word) -> UInt64 {
    get { self.page.word(at: self.start + word.rawValue) }
    set { self.page.store(newValue, at: self.start + word.rawValue) }
  }

  private func sync() {
    _ = msync(self.page.words, FlightMapping.byteCount(self.page.capacity), MS_SYNC)
  }

  /// Stores the index; not inlined, so that the compiler cannot move a trap of the machine before
  /// it.
  @usableFromInline @inline(never)
  func mark(_ index: LogIndex) {
    raft_prepare_for_overflow()
    self.page.store(index.rawValue &+ 1, at: self.start)
  }

  /// Ends the marked entry, which then counts as applied.
  @usableFromInline @inline(never)
  func clear() {
    let (item, command) = (self[.item], self.command)
    (self[.passed], self[.item]) = (max(self[.passed], item == command ? 0 : item), command)
  }

  /// Marks something that is not applied by the body.
  func marking<Value>(_ index: LogIndex, _ body: () -> Value) -> Value {
    self.mark(index)
    defer { self[.item] = self.command }
    return body()
  }

  func mayHaveApplied(_ index: LogIndex) -> Bool { index.rawValue < self[.passed] }

  /// Notes that the doubted entry is applied, so that a further crash in it is a first one.
  func clearDoubt() { self[.suspect] = 0 }

  /// Notes that the held entry is skipped, so that the replica applies further ones.
  func release() {
    guard self[.state] == 1 else { return }
    self[.state] = 0
    self.sync()
  }

  // MARK: Commands that run only on the leader

  /// Marks a command while the body runs; a number, such as that of its timer, and a name identify it.
  @inline(never)
  package func marking<Value, Failure>(
    command number: UInt64, named name: String, _ body: () throws(Failure) -> Value
  ) throws(Failure) -> Value {
    raft_prepare_for_overflow()
    self.command = Self.item(number, name)
    self[.item] = self.command
    defer {
      if self[.suspect] == self[.item] { self.clearDoubt() }
      (self[.item], self.command) = (0, 0)
    }
    return try body()
  }

  /// Whether some commands have trapped twice on this server, or one may be delayed.
  package var holdsCommands: Bool {
    self[.commands] != 0 || self.delayedItem & Self.commandBit != 0
  }

  /// Whether the command must not run; a delay begins with the first call.
  ///
  /// Only the commands of timers have names. Others are not delayed, since their callers give up.
  package func holds(command number: UInt64, named name: String) -> Bool {
    let item = Self.item(number, name)
    guard item == self.delayedItem, !name.isEmpty else { return self.heldCommands.contains(item) }
    let now = self.clock.now()
    return self.delayEnd.withLock { end in
      end = end ?? now + self.delay
      return end.map { now < $0 } == true
    }
  }

  private var heldCommands: [UInt64] {
    let first = Word.commands.rawValue
    return self.page.words(from: self.start + first, count: Self.wordCount - first).filter {
      $0 != 0
    }
  }

  private static func item(_ number: UInt64, _ name: String) -> UInt64 {
    name.utf8.reduce(number) { $0 &* 1_099_511_628_211 &+ UInt64($1) } | Self.commandBit
  }
}
