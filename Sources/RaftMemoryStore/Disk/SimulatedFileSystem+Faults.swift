import RaftConcurrency
public import RaftFiles

// MARK: Crashes

extension SimulatedFileSystem {
  /// Ends the process that uses the disk, and keeps on the disk what this mode keeps.
  ///
  /// Open files then throw `FileError.Code.crashed`, all locks are released, and planned faults are
  /// removed. The disk can be used again at once, like by a new process.
  public func crash(_ mode: CrashMode) {
    self.disk.withLock { $0.crash(mode) }
  }

  /// Plans a halt; from the mutating operation with this number on, every call throws
  /// `FileError.Code.crashed` and changes nothing, until ``crash(_:)`` is called.
  ///
  /// The numbers are those of ``operationCount``. To try all operations, run the work once, and
  /// then once more for each number up to that count. If the number has passed, the next operation
  /// halts.
  public func crashBefore(operation number: Int) {
    self.disk.withLock { $0.faults.crashBefore = number }
  }

  /// Calls a closure with a copy of the disk just before each mutating operation, and with the
  /// operation's number.
  ///
  /// So a single run tests a crash at each operation: call ``crash(_:)`` on the copy and check what
  /// is left. The closure is called on the thread of the operation, in the order of the numbers,
  /// and must not use this disk. A crash removes it.
  public func observeOperations(
    _ body: @escaping @Sendable (_ operation: Int, _ copy: SimulatedFileSystem) -> Void
  ) {
    self.disk.withLock { disk in
      disk.observer = { disk in
        var fork = disk
        fork.restart()
        body(disk.mutations, SimulatedFileSystem(fork))
      }
    }
  }

  /// Whether the disk has halted at the planned operation.
  public var isHalted: Bool { self.disk.withLock { $0.halted } }

  /// Copies the disk with its bytes, names, journal and unsynced changes.
  ///
  /// The copy has no open files, locks or planned faults, like for a new process.
  public func copy() -> SimulatedFileSystem {
    var fork = self.disk.withLock { $0 }
    fork.restart()
    return SimulatedFileSystem(fork)
  }

  /// The process id that locks name: 1 at first, and one more after each crash or copy.
  public var processID: Int32 { self.disk.withLock { Int32($0.run) } }
}

// MARK: Faults

extension SimulatedFileSystem {
  /// How many mutating operations were called so far; also the number of the latest.
  ///
  /// These are writes, size changes, syncs, creations, renames and removals, successful or not.
  /// Reads, look-ups, closing, and opening existing files do not count.
  public var operationCount: Int { self.disk.withLock { $0.mutations } }

  /// Plans an error for the mutating operation with this number.
  ///
  /// A failed write leaves the first half of its bytes. After a failed sync the unsynced changes
  /// stay readable, but no later sync makes them durable. Other failed operations change nothing.
  public func fail(operation number: Int, with code: FileError.Code) {
    self.disk.withLock { $0.faults.numbered[number] = code }
  }

  /// How many reads were called so far; also the number of the latest.
  public var readCount: Int { self.disk.withLock { $0.reads } }

  /// Plans a fault for the read with this number.
  public func fail(read number: Int, with fault: ReadFault) {
    self.disk.withLock { $0.faults.reads[number] = fault }
  }

  /// Lets all reads of a file's block of 4 KiB fail until all of it is written, also after a crash.
  package func failReads(ofBlock number: Int, in path: String) throws(FileError) {
    try self.disk.withLock { (disk) throws(FileError) in
      let node = try disk.findFile(.read, DiskPath(path))
      disk.files[node]?.badBlock = number * 4096..<(number + 1) * 4096
    }
  }

  /// Plans an error for the next operation of a kind, on one path or on any; several such plans are
  /// used one after the other.
  ///
  /// An operation on an open file has the path with which it was opened, a rename the old path. The
  /// effects are those of ``fail(operation:with:)``.
  public func failNext(
    _ operation: FileOperation, on path: String? = nil, with code: FileError.Code = .ioError
  ) {
    let fault = FaultPlan.Waiting(operation: operation, path: path.map(DiskPath.init), code: code)
    self.disk.withLock { $0.faults.waiting.append(fault) }
  }

  /// Lets all mutating operations fail; `nil` repairs the device.
  ///
  /// The effects are those of ``fail(operation:with:)``.
  public func failEverything(with code: FileError.Code?) {
    self.disk.withLock { $0.faults.everything = code }
  }

  /// The greatest total size of all files, in bytes; `nil` for no limit.
  ///
  /// A write beyond it writes what fits and throws `FileError.Code.noSpace`.
  public var capacity: Int? {
    get { self.disk.withLock { $0.capacity } }
    set { self.disk.withLock { $0.capacity = newValue } }
  }

  /// The former paths of removed files that still take space, since they are open.
  package var removedOpenFiles: [String] {
    self.disk.withLock { disk in
      let named = Set(disk.directories.values.flatMap(\.cached.values))
      return disk.handles.values.filter { !named.contains($0.node) }.map(\.path.description)
    }
  }

  /// Inverts a bit on the medium, as a decaying disk may; bit 0 is the lowest of the byte.
  ///
  /// Throws `FileError.Code.notFound`, or `FileError.Code.tooShort(missing:)` for a byte that is
  /// not durable. Does not count as an operation and adds no event.
  public func flip(bit: Int, at offset: Int, in path: String) throws(FileError) {
    try self.disk.withLock { (disk) throws(FileError) in
      try disk.flip(bit: bit, at: offset, in: DiskPath(path))
    }
  }
}

// MARK: Journal

extension SimulatedFileSystem {
  /// The events so far, in order.
  public var journal: FileJournal { self.disk.withLock { $0.journal } }

  /// Adds a note of the test to the journal, for example "acknowledged 7", and returns its number.
  @discardableResult
  public func note(_ mark: String) -> Int {
    self.disk.withLock { disk in
      disk.journal.record(.noted(mark))
      return disk.journal.count
    }
  }
}
