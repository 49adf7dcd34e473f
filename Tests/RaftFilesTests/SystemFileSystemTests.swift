import RaftFiles
import RaftPlatform
import TestPace
import Testing

@Suite("The machine's file system")
struct SystemFileSystemTests {
  @Test("A full device is told apart from a failing one", .linuxOnly("/dev/full"))
  func noSpace() throws {
    let full = try SystemFileSystem().open("/dev/full", .readWrite)
    #expect(throws: FileError(.write, "/dev/full", .noSpace)) { try full.write([1], at: 0) }
  }

  @Test("The removal of a directory follows no symbolic link")
  func links() throws {
    try inTemporaryDirectory { root in
      let files = SystemFileSystem()
      for name in ["kept", "own"] { try files.createDirectory("\(root)/\(name)") }
      try files.replaceFile(at: "\(root)/kept/file", with: [1])
      for name in ["own/link", "link"] { #expect(symlink("\(root)/kept", "\(root)/\(name)") == 0) }
      for name in ["own", "link"] { try files.removeAll("\(root)/\(name)") }
      #expect(try files.names(in: root) == ["kept"])
      #expect(try files.readFile(at: "\(root)/kept/file") == [1])
    }
  }

  @Test("A lock excludes another process, which learns who holds it", .exitsProcess)
  func locksOutProcesses() async throws {
    let root = makeTemporaryDirectory()
    defer { removeTree(root) }
    let path = "\(root)/lock"
    let lock = try SystemFileSystem().lock(path)
    let holder = getpid()
    await #expect(processExitsWith: .exitCode(7)) {
      [path = path as String, holder = holder as Int32] in
      do throws(FileError) {
        _ = try SystemFileSystem().lock(path)
      } catch {
        exit(error.code == .locked(byPID: holder) ? 7 : 1)
      }
    }
    #expect(try SystemFileSystem().readFile(at: path) == Array("\(holder)\n".utf8))
    lock.release()
    #expect(try SystemFileSystem().readFile(at: path) == [])
  }

  @Test("A lock file without a process id still excludes, and names nobody")
  func locksWithoutHolder() throws {
    try inTemporaryDirectory { root in
      let path = "\(root)/lock"
      let lock = try SystemFileSystem().lock(path)
      try SystemFileSystem().open(path, .readWrite).truncate(to: 0)
      #expect(throws: FileError(.lock, path, .locked(byPID: nil))) {
        try SystemFileSystem().lock(path)
      }
      lock.release()
    }
  }

  @Test(
    "A process that wrote another number than its own here is not named", .linuxOnly("/proc/locks"))
  func locksOfContainers() throws {
    try inTemporaryDirectory { root in
      let path = "\(root)/lock"
      let lock = try SystemFileSystem().lock(path)
      try SystemFileSystem().open(path, .readWrite).write(Array("1\n".utf8), at: 0)
      #expect(throws: FileError(.lock, path, .locked(byPID: nil))) {
        try SystemFileSystem().lock(path)
      }
      lock.release()
    }
  }

  @Test("A close while others read leaves each read whole or rejected")
  func closesUnderReaders() throws {
    try inTemporaryDirectory { root in
      let bytes = [UInt8](repeating: 7, count: 4096)
      let path = "\(root)/a"
      let file = try SystemFileSystem().make(path, bytes)
      let reader = try ReaderThread(file, expecting: bytes)
      reader.waitForFirstRead()
      file.close()
      // A new file that takes the number over must not be read through the old handle.
      let other = try SystemFileSystem().make("\(root)/b", [UInt8](repeating: 9, count: 4096))
      #expect(reader.join() == FileError(.read, path, .closed))
      other.close()
    }
  }

  @Test("Descriptors are closed on exec", .linuxOnly("/proc/self/fd"))
  func closesOnExec() throws {
    try inTemporaryDirectory { root in
      let file = try SystemFileSystem().make("\(root)/a")
      let lock = try SystemFileSystem().lock("\(root)/lock")
      let new = try openDescriptors().filter { $0.value.hasPrefix("\(root)/") }
      #expect(Set(new.values) == ["\(root)/a", "\(root)/lock"])
      for number in new.keys { #expect(fcntl(number, F_GETFD) & FD_CLOEXEC == FD_CLOEXEC) }
      file.close()
      lock.release()
    }
  }

  private func openDescriptors() throws -> [Int32: String] {
    var paths: [Int32: String] = [:]
    for name in try SystemFileSystem().names(in: "/proc/self/fd") {
      guard let number = Int32(name), let path = realpath("/proc/self/fd/\(name)", nil) else {
        continue
      }
      paths[number] = String(cString: path)
      free(path)
    }
    return paths
  }
}
