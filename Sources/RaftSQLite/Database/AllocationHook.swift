#if SQLite
import CSQLite
import RaftPlatform

/// Reports SQLite's allocations to the connection whose statement runs on the calling thread.
///
/// The progress handler cannot enforce limits alone: one instruction can allocate 64 MiB, and SQLite may
/// compile for minutes without calling it. The hook passes all calls on to SQLite's own allocator.
enum AllocationHook {
  /// `false` if the process has used SQLite before the first access, since it accepts no hook then.
  static let isInstalled: Bool = {
    guard raft_sqlite_allocator(SQLITE_CONFIG_GETMALLOC, Self.system) == SQLITE_OK else {
      return false
    }
    var methods = Self.system.pointee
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
    return raft_sqlite_allocator(SQLITE_CONFIG_MALLOC, &methods) == SQLITE_OK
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
    guard connection.mayAllocate(Int(size) - oldSize) else { return nil }
    guard let new = allocate() else {
      connection.wasDeniedMemory = true
      return nil
    }
    connection.allocatedBytes += Self.size(of: new) - oldSize
    return new
  }
}
#endif
