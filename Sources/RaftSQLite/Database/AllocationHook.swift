#if SQLite
import CRaftSQLite
import RaftPlatform

/// Reports SQLite's allocations to the connection whose statement runs on the calling thread.
///
/// The progress handler cannot enforce limits alone: one instruction can allocate 64 MiB, and SQLite may
/// compile for minutes without calling it. The hook passes all calls on to SQLite's own allocator.
enum AllocationHook {
  /// `false` if the application has replaced SQLite's allocator, or has used SQLite before it loaded
  /// this library.
  static let isInstalled: Bool = {
    Self.installation
    return sqlite3_initialize() == SQLITE_OK && Self.isInitialized
  }()

  private nonisolated(unsafe) static var isInitialized = false

  /// It does not initialize SQLite, so the application can still configure that.
  fileprivate static let installation: Void = {
    guard raft_sqlite_allocator(SQLITE_CONFIG_GETMALLOC, Self.system) == SQLITE_OK else { return }
    var methods = Self.system.pointee
    methods.xInit = { context in
      AllocationHook.isInitialized = true
      return AllocationHook.system.pointee.xInit(context)
    }
    methods.xMalloc = { size in
      AllocationHook.resize(nil, to: size) { AllocationHook.system.pointee.xMalloc(size) }
    }
    methods.xRealloc = { old, size in
      AllocationHook.resize(old, to: size) { AllocationHook.system.pointee.xRealloc(old, size) }
    }
    methods.xFree = { old in
      AllocationHook.connection?.allocatedBytes -= AllocationHook.size(of: old)
      AllocationHook.system.pointee.xFree(old)
    }
    _ = raft_sqlite_allocator(SQLITE_CONFIG_MALLOC, &methods)
  }()

  private nonisolated(unsafe) static let system = UnsafeMutablePointer<sqlite3_mem_methods>
    .allocate(capacity: 1)
  private static let slot: pthread_key_t = {
    var key = pthread_key_t()
    let failure = pthread_key_create(&key, nil)
    precondition(failure == 0, "no thread-local key is left")
    return key
  }()

  /// The connection of this thread, which is not retained.
  static var connection: Connection? {
    get { pthread_getspecific(Self.slot).map { unretained($0) } }
    set { pthread_setspecific(Self.slot, newValue.map { Unmanaged.passUnretained($0).toOpaque() }) }
  }

  private static func size(of memory: UnsafeMutableRawPointer?) -> Int {
    memory == nil ? 0 : Int(Self.system.pointee.xSize(memory))
  }

  private static func resize(
    _ old: UnsafeMutableRawPointer?, to size: Int32, by allocate: () -> UnsafeMutableRawPointer?
  ) -> UnsafeMutableRawPointer? {
    guard let connection else { return allocate() }
    let oldSize = Self.size(of: old)
    guard connection.mayAllocate(Int(size), replacing: .init(start: old, count: oldSize)) else {
      return nil
    }
    guard let new = allocate() else {
      connection.wasDeniedMemory = true
      return nil
    }
    connection.allocatedBytes += Self.size(of: new) - oldSize
    return new
  }
}

#if compiler(>=6.3)
// The loader calls it, since SQLite accepts no hook after its first use.
#if objectFormat(MachO)
@section("__DATA,__mod_init_func,mod_init_funcs")
#else
@section(".init_array")
#endif
@used private let installAtLoad: @convention(c) () -> Void = { AllocationHook.installation }
#endif

extension Connection {
  /// What the allocations of the running statement have shown.
  struct Allocations {
    let stackStart = raft_sqlite_stack_position()
    var count = 0
    var lastSize = 0
    /// The operators of an FTS5 query, since the last call of the progress handler.
    var nodeCount = 0
    /// The capacity of FTS5's list of the matches in a row, which doubles; each takes 12 bytes.
    var matchCount = 32
    /// Whether the rules have ended the statement.
    var isDenied = false
  }

  /// Asks the rules about large allocations, and about some of the others.
  ///
  /// A rollback must not fail, and can begin within any step. It needs pages and bitmaps of about 512
  /// bytes, so medium sizes are always granted. No parser gets far without smaller ones.
  fileprivate func mayAllocate(_ size: Int, replacing old: UnsafeRawBufferPointer) -> Bool {
    guard let limits = self.rules?.limits else { return true }
    guard !self.isTooDeep(allocating: size) else {
      limits.exceed("is nested too deeply")
      return false
    }
    // snippet() compares all pairs of matches without allocating, and FTS5 offers no way to wrap it.
    if case let count = self.allocations.matchCount, size == 24 * count, old.count >= 12 * count,
      // Each has a phrase, a column and an offset; text that grows alike has no such small numbers.
      [4, 6 * count + 4].allSatisfy({ old.load(fromByteOffset: $0, as: UInt32.self) < 1 << 15 })
    {
      if count * count > limits.costMax { limits.exceed("has too many matches in one row") }
      self.allocations.matchCount *= 2
    }
    self.allocations.count += 1
    let isLarge = size >= 128 << 10
    if isLarge {
      // LIKE and GLOB take the product of two lengths, and would use no index as a `CostlyFunction`.
      // No text is longer than the largest allocation.
      let former = sqlite3_limit(self.handle, SQLITE_LIMIT_LIKE_PATTERN_LENGTH, -1)
      let length = Int32(clamping: max(256, 2 * limits.costMax / size))
      sqlite3_limit(self.handle, SQLITE_LIMIT_LIKE_PATTERN_LENGTH, min(former, length))
    }
    if isLarge || self.allocations.count % 256 == 0 || self.allocations.matchCount > 4096 {
      self.allocations.isDenied = !limits.allows(memory: self.allocatedBytes + size - old.count)
    }
    return !self.allocations.isDenied || (size >= 256 && !isLarge)
  }

  /// SQLite recurses without a limit through chains of views, triggers and common table expressions.
  private func isTooDeep(allocating size: Int) -> Bool {
    // Older versions also recurse through an FTS5 query, after they have allocated all its nodes: for
    // each level a phrase, and then an operator. The authorizer misses queries that a module runs.
    defer { self.allocations.lastSize = size }
    if size == 64, self.allocations.lastSize == 48, !self.isCompiling,
      sqlite3_libversion_number() < 3_044_000
    {
      self.allocations.nodeCount += 1
      if self.allocations.nodeCount.isMultiple(of: 20_000) { return true }
    }
    // The other 7 MiB of the thread's stack are for passes that allocate nothing.
    return self.allocations.stackStart - raft_sqlite_stack_position() > 1 << 20
  }
}
#endif
