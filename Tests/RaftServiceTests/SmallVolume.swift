import RaftConcurrency
import RaftFiles
import RaftStoreTesting

/// The real files, of which those below a directory may have only so many bytes.
final class SmallVolume: ForwardingFileSystem {
  private final class SmallFile: ForwardingFile {
    let base: any File
    let volume: SmallVolume

    init(base: any File, volume: SmallVolume) {
      self.base = base
      self.volume = volume
    }

    func write(_ bytes: UnsafeRawBufferPointer, at offset: Int) throws(FileError) {
      guard try self.volume.availableBytes(at: "") >= bytes.count else {
        self.volume.rejectedCount.withLock { $0 += 1 }
        throw FileError(.write, self.volume.root, .noSpace)
      }
      try self.base.write(bytes, at: offset)
    }
  }

  let base: any FileSystem = SystemFileSystem()
  private let root: String
  private let capacity: Guarded<Int>
  private let rejectedCount = Guarded<Int>(0)

  init(root: String, capacity: Int = .max) {
    self.root = root
    self.capacity = Guarded(capacity)
  }

  var hasBeenFull: Bool { self.rejectedCount.withLock { $0 > 0 } }

  /// Changes the capacity, so that this many bytes are free now.
  func leave(free byteCount: Int) {
    let used: Int = self.base.usage(of: self.root).byteCount
    self.capacity.withLock { $0 = used + byteCount }
  }

  func availableBytes(at path: String) throws(FileError) -> Int {
    max(0, self.capacity.withLock { $0 } - self.base.usage(of: self.root).byteCount)
  }

  func open(_ path: String, _ mode: FileMode) throws(FileError) -> any File {
    SmallFile(base: try self.base.open(path, mode), volume: self)
  }
}
