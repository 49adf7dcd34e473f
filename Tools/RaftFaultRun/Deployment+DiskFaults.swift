import RaftFiles
import RaftMemoryStore
import RaftService
import RaftTesting

// Lost blocks and files. The servers of a test cluster cannot move their directories aside, so the run
// replaces a disk where a real server would rebuild itself.
extension Deployment {
  /// Any fault of any file of one server, which runs or is down.
  func corruptFile(of number: Int, _ random: inout SeededGenerator) async throws {
    let former = try self.files(of: number)
    await self.beginRequests(for: random.time(upTo: 2000))
    let isRunning = random.happens(oneIn: 2)
    if !isRunning { try await self.machines.cutPower(of: number) }
    self.machines.faultyDisks.insert(number)
    let fault = try DiskFault(
      of: DiskFault.Kind.allCases, among: self.files(of: number), formerly: former, &random)
    // A mapped file that shrinks would end this whole process.
    if !isRunning || fault?.kind != .truncation || fault?.path.hasSuffix("-shm") != true {
      try self.inject(fault, at: number)
    }
    if isRunning {
      await self.beginRequests(for: random.time(upTo: 3000))
      try await self.machines.cutPower(of: number)
    }
    self.machines.rebuildable = number
    try await self.awaitHealth()
  }

  /// One block of a log or snapshot on each server after a power cut, which all must restore.
  func corruptAllServers(_ random: inout SeededGenerator) async throws {
    let former = try self.machines.all.map(self.files)
    await self.beginRequests(for: random.time(upTo: 2000))
    for number in self.machines.all { try await self.machines.cutPower(of: number) }
    for (number, former) in zip(self.machines.all, former) {
      let files = try self.files(of: number).filter {
        $0.key.hasSuffix(".log") || $0.key.hasSuffix(".snapshot")
      }
      let kinds: [DiskFault.Kind] = [.zeros, .garbage, .formerContent, .readError, .otherProgram]
      try self.inject(DiskFault(of: kinds, among: files, formerly: former, &random), at: number)
    }
    try await self.awaitHealth()
  }

  /// Those on the server's simulated disk, and the real ones of its databases.
  private func files(of number: Int) throws -> DiskFault.Files {
    var files = DiskFault.files(in: "/", of: try self.cluster.disk(number))
    for path in try self.machines.files(of: number) {
      files[path] = try? SystemFileSystem().readFile(at: path)
    }
    return files
  }

  private func inject(_ fault: DiskFault?, at number: Int) throws {
    guard let fault else { return }
    self.report("server \(number): \(fault)")
    let disk = try self.cluster.disk(number)
    let isReal = !SystemFileSystem().lacks(fault.path)
    if isReal { self.machines.faultyDatabases.insert(number) }
    // A running server may have removed the file meanwhile.
    guard (try? fault.apply(to: isReal ? SystemFileSystem() : disk)) != nil, !isReal else { return }
    if fault.kind == .readError { try disk.failReads(ofBlock: fault.block, in: fault.path) }
  }
}
