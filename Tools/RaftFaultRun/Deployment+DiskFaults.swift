import RaftFiles
import RaftMemoryStore
import RaftService
import RaftTesting

// Lost blocks and files, which the servers must get over by themselves.
extension Deployment {
  /// Any fault of any file of one server, which runs or is down.
  func corruptFile(of number: Int, _ random: inout SeededGenerator) async throws {
    let former = try self.files(of: number)
    await self.beginRequests(for: random.time(upTo: 2000))
    let isRunning = random.happens(oneIn: 2)
    if !isRunning { try await self.machines.cutPower(of: number) }
    // Few other faults than a lost file or end of the log need a rebuild.
    let losesLog = random.happens(oneIn: 2)
    let fault = try DiskFault(
      of: losesLog ? [.truncation, .removal] : DiskFault.Kind.allCases,
      among: self.files(of: number).filter { !losesLog || $0.key.hasSuffix(".log") },
      formerly: former, &random)
    // A mapped file that shrinks would end this whole process.
    if !isRunning || fault?.kind != .truncation || fault?.path.hasSuffix("-shm") != true {
      try self.inject(fault, at: number)
    }
    if isRunning {
      await self.beginRequests(for: random.time(upTo: 3000))
      try await self.machines.cutPower(of: number)
    }
    if random.happens(oneIn: 2) { try await self.startWithoutMajority(number) }
    if random.happens(oneIn: 2) { try await self.cutPowerInStart(of: number, &random) }
    try await self.awaitHealth()
  }

  /// The server must keep its data, which may be all that is left.
  private func startWithoutMajority(_ number: Int) async throws {
    self.report("server \(number) starts alone")
    try await self.machines.cutPowerOfAll()
    try await self.machines.startUnlessCorrupt(number)
    if let path = try self.machines.setAsidePaths(of: number).first {
      throw Violation("data given up: server \(number) has made \(path) without a majority")
    }
    try await self.machines.cutPower(of: number)
    for other in self.machines.all where other != number { try await self.machines.start(other) }
  }

  /// Interrupts the start, and so perhaps a rebuild, or else the time in which the server rejoins.
  private func cutPowerInStart(of number: Int, _ random: inout SeededGenerator) async throws {
    let (disk, operations) = (try self.cluster.disk(number), random.draw(0...40))
    self.report("the power of server \(number) is cut after \(operations) operations")
    disk.crashBefore(operation: disk.operationCount + operations)
    try await self.machines.startUnlessCorrupt(number)
    guard self.machines.running.contains(number) else {
      return disk.crash(self.machines.crashMode())
    }
    await self.beginRequests(for: random.time(upTo: 1000))
    try await self.machines.cutPower(of: number)
  }

  /// The running server must go out of service at once, and later stop in order to be rebuilt.
  func removeFile(of number: Int, isDatabase: Bool) async throws {
    let isReal =
      isDatabase && self.plan.uses(.sqlite) && !self.plan.uses(.hosts)
      && number != self.plan.witness
    let (files, path): (any FileSystem, String) =
      try isReal
      ? (SystemFileSystem(), "\(self.cluster.directory)/\(number)/state.sqlite")
      : (self.cluster.disk(number), "\(self.machines.directories(of: number).last ?? "")/IDENTITY")
    try files.remove(path)
    self.machines.losses[number, default: []].formUnion(isReal ? [.files, .database] : [.files])
    self.machines.recovering.insert(number)
    try await self.wait(within: .seconds(5)) {
      // The store writes its identity file anew with each segment.
      let isReady = try await self.cluster[number].readiness.passes
      return isReady && files.lacks(path) ? "false readiness: a file is missing" : nil
    }
  }

  /// Deletes the corrupt data that servers have moved aside, as an operator does when all is healthy.
  func deleteSetAsideData() throws {
    for number in self.machines.all {
      let paths = try self.machines.setAsidePaths(of: number)
      guard !paths.isEmpty else { continue }
      // Its former losses explain nothing any more.
      guard self.machines.losses.removeValue(forKey: number)?.contains(.files) == true else {
        throw Violation("needless rebuild: server \(number) has made \(paths[0])")
      }
      self.report("server \(number) was rebuilt")
      let disk = try self.cluster.disk(number)
      for path in paths {
        try disk.removeAll(path)
        try disk.syncDirectory(FilePath.parent(of: path))
      }
    }
  }

  /// One block of a log or snapshot on each server, after a kill or a power cut of all.
  func corruptAllServers(_ random: inout SeededGenerator) async throws {
    let former = try self.machines.all.map(self.files)
    await self.beginRequests(for: random.time(upTo: 2000))
    let isKill = random.happens(oneIn: 2)
    for number in self.machines.all {
      try await self.machines.cutPower(of: number, isKill ? .keepAll : nil)
    }
    // If its parity is lost, a block that cannot be read takes a rebuild, and so a majority.
    let unreadable = random.pick(self.machines.all)
    for (number, former) in zip(self.machines.all, former) {
      let files = try self.files(of: number).filter {
        $0.key.hasSuffix(".log") || $0.key.hasSuffix(".snapshot")
      }
      let kinds: [DiskFault.Kind] =
        [.zeros, .garbage, .formerContent, .otherProgram]
        + (number == unreadable ? [.readError] : [])
      let fault = DiskFault(of: kinds, among: files, formerly: former, &random)
      try self.inject(fault, at: number, keepsNewestParity: isKill)
    }
    try await self.awaitHealth()
  }

  /// Those on the server's simulated disk, and the real ones of its databases.
  private func files(of number: Int) throws -> DiskFault.Files {
    var files = DiskFault.files(in: "/", of: try self.cluster.disk(number))
    let markers = try Machines.markerPaths(of: number, in: self.cluster)
    for path in try self.machines.files(of: number) where !markers.contains(path) {
      files[path] = try? SystemFileSystem().readFile(at: path)
    }
    return files
  }

  private func inject(_ fault: DiskFault?, at number: Int, keepsNewestParity: Bool = false) throws {
    guard let fault else { return }
    self.report("server \(number): \(fault)")
    let disk = try self.cluster.disk(number)
    let isReal = !SystemFileSystem().lacks(fault.path)
    let isBlock = ![.truncation, .removal].contains(fault.kind)
    var losses: Set<Machines<Server>.Loss> = []
    if isReal ? fault.path.hasSuffix("-shm") : fault.kind == .readError { losses.insert(.access) }
    if isReal {
      losses.formUnion(isBlock ? [.database] : [.database, .files])
    } else if fault.path.hasSuffix(".log"), isBlock, fault.kind != .readError {
      // Without its parity, nothing shows what the end of the log has held.
      let parent = FilePath.parent(of: fault.path)
      let newest = try disk.names(in: parent).filter { $0.hasSuffix(".log") }.max()
      losses.insert(keepsNewestParity || !fault.path.hasSuffix(newest ?? "") ? .block : .files)
    } else {
      let isRestored =
        fault.path.hasSuffix(".snapshot") || isBlock && fault.path.hasSuffix("/IDENTITY")
      losses.insert(isRestored ? .block : .files)
    }
    self.machines.losses[number, default: []].formUnion(losses)
    self.machines.recovering.insert(number)
    // A running server may have removed the file meanwhile.
    guard (try? fault.apply(to: isReal ? SystemFileSystem() : disk)) != nil, !isReal else { return }
    if fault.kind == .readError { try disk.failReads(ofBlock: fault.block, in: fault.path) }
  }
}
