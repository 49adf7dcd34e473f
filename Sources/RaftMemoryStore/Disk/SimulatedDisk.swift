import RaftFiles
import RaftPlatform

/// The state of a simulated disk; it is a value, so a copy is independent.
struct SimulatedDisk {
  static let root = 0

  var files: [Int: FileNode] = [:]
  var directories = [Self.root: DirectoryNode()]
  private var nodeCount = 1

  /// The open handles and the locks, each with a number that is never reused.
  var handles: [Int: Handle] = [:]
  var claims: [Int: Claim] = [:]
  private var handleCount = 0
  /// How often the disk was started; handles of an earlier run are invalid.
  var run = 1

  var faults = FaultPlan()
  var halted = false
  var mutations = 0
  var reads = 0
  var capacity: Int?
  var journal: FileJournal
  /// Called with the disk before each mutating operation.
  var observer: (@Sendable (SimulatedDisk) -> Void)?

  struct Handle {
    var node: Int
    var path: DiskPath
    var isWritable: Bool
  }

  struct Claim {
    var node: Int
    /// Whether other shared locks are allowed.
    var isShared: Bool
  }

  init(capacity: Int?, journal: FileJournal) {
    self.capacity = capacity
    self.journal = journal
  }

  mutating func newNode() -> Int {
    defer { self.nodeCount += 1 }
    return self.nodeCount
  }

  mutating func newHandle() -> Int {
    defer { self.handleCount += 1 }
    return self.handleCount
  }
}

// MARK: Names

extension SimulatedDisk {
  /// The node of a path; `nil` if it does not exist.
  func lookUp(_ path: DiskPath) -> Int? {
    var node = Self.root
    for component in path.components {
      guard let next = self.directories[node]?.cached[component] else { return nil }
      node = next
    }
    return node
  }

  /// The node of a path; throws if it does not exist.
  func find(_ operation: FileOperation, _ path: DiskPath) throws(FileError) -> Int {
    if let node = self.lookUp(path) { return node }
    for level in path.parent.levels {
      guard let node = self.lookUp(level) else { break }
      if self.directories[node] == nil {
        throw FileError(operation, path.description, .other(errno: ENOTDIR))
      }
    }
    throw FileError(operation, path.description, .notFound)
  }

  func findDirectory(_ operation: FileOperation, _ path: DiskPath) throws(FileError) -> Int {
    let node = try self.find(operation, path)
    guard self.directories[node] != nil else {
      throw FileError(operation, path.description, .other(errno: ENOTDIR))
    }
    return node
  }

  func findFile(_ operation: FileOperation, _ path: DiskPath) throws(FileError) -> Int {
    let node = try self.find(operation, path)
    guard self.files[node] != nil else {
      throw FileError(operation, path.description, .other(errno: EISDIR))
    }
    return node
  }

  /// The directory that contains the path's name, and the name.
  func findEntry(
    _ operation: FileOperation, _ path: DiskPath
  ) throws(FileError) -> (directory: Int, name: String) {
    guard let name = path.name else {
      throw FileError(operation, path.description, .other(errno: EISDIR))
    }
    do throws(FileError) {
      return (try self.findDirectory(operation, path.parent), name)
    } catch {
      throw FileError(operation, path.description, error.code)
    }
  }
}

// MARK: Space

extension SimulatedDisk {
  /// The size of all files that have a name or an open handle.
  var usedBytes: Int {
    var nodes = Set(self.directories.values.flatMap(\.cached.values))
    nodes.formUnion(self.handles.values.map(\.node))
    return nodes.reduce(0) { $0 + (self.files[$1]?.cached.count ?? 0) }
  }

  var availableBytes: Int {
    self.capacity.map { max(0, $0 - self.usedBytes) } ?? .max
  }

  /// Removes nodes that have neither a name nor an open handle.
  mutating func collect() {
    var found = Set(self.handles.values.map(\.node))
    var waiting = [Self.root]
    while let node = waiting.popLast() {
      guard found.insert(node).inserted else { continue }
      waiting += self.directories[node]?.reachable ?? []
    }
    self.files = self.files.filter { found.contains($0.key) }
    self.directories = self.directories.filter { found.contains($0.key) }
  }
}

// MARK: Faults

extension SimulatedDisk {
  /// Whether an operation changes the disk; mutating operations are numbered.
  enum Access {
    case reads
    case mutates
  }

  func checkRunning(_ operation: FileOperation, _ path: DiskPath) throws(FileError) {
    if self.halted { throw FileError(operation, path.description, .crashed) }
  }

  /// Counts an operation and returns its planned fault.
  mutating func fault(
    _ access: Access, _ operation: FileOperation, _ path: DiskPath
  ) throws(FileError) -> FileError.Code? {
    try self.checkRunning(operation, path)
    if access == .mutates {
      self.mutations += 1
      self.observer?(self)
      if let number = self.faults.crashBefore, self.mutations >= number {
        self.halted = true
        self.journal.record(.halted)
        throw FileError(operation, path.description, .crashed)
      }
    }
    return self.faults.take(number: access == .mutates ? self.mutations : nil, operation, path)
  }

  /// Counts an operation and throws its planned fault.
  mutating func admit(
    _ access: Access, _ operation: FileOperation, _ path: DiskPath, file: Int? = nil
  ) throws(FileError) {
    guard let code = try self.fault(access, operation, path) else { return }
    throw self.rejection(operation, path, code, file: file)
  }

  /// Records a failed operation in the journal and returns its error.
  mutating func rejection(
    _ operation: FileOperation, _ path: DiskPath, _ code: FileError.Code, file: Int? = nil
  ) -> FileError {
    self.journal.record(.failed(operation, path.description, code), file: file)
    return FileError(operation, path.description, code)
  }
}

// MARK: Crash

extension SimulatedDisk {
  /// Invalidates all handles and locks, and keeps on the disk what this mode keeps.
  mutating func crash(_ mode: CrashMode) {
    var random = mode.random
    for node in self.directories.keys.sorted() {
      self.directories[node]!.crash(mode, &random)
    }
    for node in self.files.keys.sorted() { self.files[node]!.crash(mode, &random) }
    self.restart()
    self.collect()
    self.journal.record(.crashed(mode))
  }

  /// Starts a new run without handles, locks and planned faults.
  mutating func restart() {
    self.handles = [:]
    self.claims = [:]
    self.faults = FaultPlan()
    self.halted = false
    self.observer = nil
    self.run += 1
  }
}
