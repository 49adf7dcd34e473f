import RaftCommandLine
import RaftPlatform
import Testing

@testable import RaftService

@Suite("Corrupt data is moved aside")
struct RebuilderTests {
  @Test("The directory is kept under another name, and a mark stays until the server has rejoined")
  func setAside() async throws {
    let directory = try TemporaryDirectory(prefix: "raft-service-tests-")
    defer { directory.remove() }
    let data = directory.path + "/data"
    // With a slash at its end it is the same directory.
    let rebuilder = Rebuilder(directory: data + "/", logger: NodeLogger { _ in })
    await #expect(throws: StorageError(.io, "other")) {
      try await rebuilder.run(
        open: { () -> Int in throw StorageError(.io, "other") }, serve: { _ in })
    }
    await #expect(throws: StorageError(.corrupted, "another store")) {
      try await rebuilder.run(open: {}, serve: { throw StorageError(.corrupted, "another store") })
    }
    await rebuilder.rejoin { Issue.record("nothing was rebuilt") }
    var starts = 0
    await #expect(throws: StorageError(.corrupted, "4")) {
      try await rebuilder.run {
        starts += 1
        #expect(rebuilder.isRebuilding == (starts > 1))
        #expect(mkdir(data, 0o700) == 0)
        #expect(Output.write("\(starts)", toFile: data + "/IDENTITY"))
        let error = StorageError(.corrupted, "\(starts)")
        guard starts == 2 else { throw error }
        return error
      } serve: { (error: StorageError) in
        throw NodeFailure.storage(error)
      }
    }
    for number in 1...3 {
      #expect(
        FileContent.bytes(of: "\(data).damaged-\(number)/IDENTITY") == Array("\(number)".utf8))
    }
    await rebuilder.rejoin {}
    #expect(!rebuilder.isRebuilding)
  }

  @Test("A server that is being rebuilt says so, and restores no backup")
  func prepare() throws {
    let directory = try TemporaryDirectory(prefix: "raft-service-tests-")
    defer { directory.remove() }
    var options = ServerOptions(address: "B:1")
    (options.peers, options.restore) = (["a:1,b:1", "c:1"], "backup")
    let rebuilder = Rebuilder(directory: directory.path)
    rebuilder.prepare(&options)
    #expect(options.stopsOnCorruption && !options.isRebuilding && options.restore != nil)
    #expect(Output.write("", toFile: directory.path + "/rebuilding"))
    rebuilder.prepare(&options)
    #expect(options.isRebuilding && options.restore == nil)
  }

  @Test("A link goes on leading to a directory on the same disk")
  func link() throws {
    let directory = try TemporaryDirectory(prefix: "raft-service-tests-")
    defer { directory.remove() }
    let (disk, link) = (directory.path + "/disk", directory.path + "/data")
    #expect(mkdir(disk, 0o700) == 0)
    #expect(mkdir(disk + "/n1", 0o700) == 0)
    #expect(Output.write("1", toFile: disk + "/n1/IDENTITY"))
    #expect(symlink(disk + "/n1", link) == 0)
    let corrupt = DataDirectory(path: link)
    let evidence = try corrupt.setAside()
    #expect(evidence.hasSuffix("/disk/n1.damaged-1"))
    #expect(FileContent.bytes(of: evidence + "/IDENTITY") == [UInt8(ascii: "1")])
    #expect(access(link + "/.", F_OK) == 0)
    #expect(access(link + "/IDENTITY", F_OK) != 0)
  }

  @Test("A mount point is emptied, in an order in which no rest of it passes for a store")
  func emptied() throws {
    let directory = try TemporaryDirectory(prefix: "raft-service-tests-")
    defer { directory.remove() }
    let names = ["IDENTITY", "LOCK", "RESERVE", "damaged-1", "log", "lost+found", "snapshots"]
    #expect(DataDirectory.order(names) == ["RESERVE", "snapshots", "log", "IDENTITY"])
    #expect(DataDirectory.order(["IDENTITY", "snapshots"]) == ["snapshots", "IDENTITY"])
    for name in ["log", "snapshots"] { #expect(mkdir("\(directory.path)/\(name)", 0o700) == 0) }
    #expect(Output.write("1", toFile: directory.path + "/IDENTITY"))
    let corrupt = DataDirectory(path: directory.path)
    #expect(try corrupt.moveContentsAside() == directory.path + "/damaged-1")
    #expect(corrupt.condition == .rebuilding)
    for name in ["log", "snapshots", "IDENTITY"] {
      #expect(access("\(directory.path)/\(name)", F_OK) != 0)
      #expect(access("\(directory.path)/damaged-1/\(name)", F_OK) == 0)
    }
    corrupt.endRebuilding()
    #expect(corrupt.condition == .intact)
  }
}
