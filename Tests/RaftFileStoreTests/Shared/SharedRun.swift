import Raft
import RaftConcurrency
import RaftFileStore
import RaftFiles
import RaftStoreTesting

/// A shared store under test, with a model of each group; `make mutants` uses it too.
final class SharedRun: Sendable {
  struct Mismatch: Error {
    let text: String
  }

  /// The states that a crash may leave of each group; `nil` where it does not exist.
  typealias Possible = [UInt64: [StoreModel?]]

  static let directory = "/data/node"

  let store: SharedStore
  private let logs = Guarded<[UInt64: GroupLog]>([:])
  /// The last durable state of each group, and the later ones.
  let possible = Guarded<Possible>([:])

  /// Opens the store, and reads all of its groups.
  init(
    on disk: any FileSystem, directory: String = SharedRun.directory, sizeMax: Int = 8192,
    reserve: Int = 0, allocation: SegmentAllocation = .asWritten,
    clock: any NodeClock = SystemClock()
  ) async throws {
    self.store = try await SharedStore.open(
      directory: directory, node: 7, sizeMax: sizeMax,
      configuration: FileStoreConfiguration(
        segmentSize: 2048, segmentAllocation: allocation, reserveSize: reserve, sealDelay: nil,
        scrubRate: nil),
      fileSystem: disk, clock: clock)
    for log in self.store.groups {
      self.logs.withLock { $0[log.group] = log }
      guard log.corruption == nil else { continue }
      let model = try await Self.read(log)
      self.possible.withLock { $0[log.group] = [model] }
    }
  }

  /// The newest state of each group that is not corrupt.
  var models: [UInt64: StoreModel] {
    self.possible.withLock { $0.compactMapValues { $0.last ?? nil } }
  }

  func log(_ group: UInt64) throws -> GroupLog {
    guard let log = self.logs.withLock({ $0[group] }) else {
      throw Mismatch(text: "no group \(group)")
    }
    return log
  }

  func create(_ group: UInt64, incarnation: UInt64 = 1) async throws {
    self.possible.withLock { $0[group] = [nil, StoreModel()] }
    let log = try await self.store.create(
      group, named: "g\(group)", incarnation: Incarnation(incarnation))
    _ = try await log.load()
    self.logs.withLock { $0[group] = log }
    self.settle(group)
  }

  func remove(_ group: UInt64) async throws {
    self.possible.withLock { $0[group]?.append(nil) }
    try await self.store.remove(self.log(group))
    self.settle(group)
  }

  /// Takes a step, and waits until it is durable if it has a completion; snapshots are left out.
  func take(_ step: Step, in group: UInt64) async throws {
    if case .snapshot = step { return }
    let (log, model) = (try self.log(group), self.models[group] ?? StoreModel())
    var next = model.after(step)
    // A commit mark may be lost.
    next.committed = nil
    self.possible.withLock { $0[group]?.append(next) }
    let result = Promise<StorageError?>()
    let completion = IOCompletion(io: IOID(sequence: 1, vote: .initial, logID: nil)) {
      result.fulfill($1)
    }
    switch step {
    case .adopt(let cluster): _ = log.adopt(cluster, completion: completion)
    case .vote(let vote): _ = log.save(vote, completion: completion)
    case .append: _ = step.slice(from: model.next).map { log.append($0, completion: completion) }
    case .note(let index): return model.item(index).map { log.note(committed: $0.logID) } ?? ()
    case .truncate(let index): return log.truncate(after: model.item(index)?.logID)
    case .purge(let logID): return log.purge(through: logID)
    case .snapshot: return
    }
    if let error = await result.wait() { throw error }
    self.settle(group)
  }

  /// Appends and purges so many entries of 500 bytes, which makes the segments before them old.
  func churn(_ count: Int, in group: UInt64) async throws {
    for _ in 0..<count {
      try await self.take(.append(term: 1000, sizes: [500]), in: group)
      if let last = self.models[group]?.last {
        try await self.take(.purge(through: last), in: group)
      }
    }
    try await self.store.probe()
  }

  private func settle(_ group: UInt64) {
    self.possible.withLock { $0[group] = $0[group]?.suffix(1) }
  }

  private static func read(_ log: GroupLog) async throws -> StoreModel {
    let stored = try await log.load()
    var model = StoreModel(cluster: stored.cluster, vote: stored.vote, purged: stored.purged)
    while let last = stored.last?.index, model.next <= last {
      for slice in try await log.entries(from: model.next, through: last, byteLimit: 1 << 16) {
        model.entries += StoreModel.items(slice)
      }
    }
    return model
  }

  // MARK: Crashes

  /// Runs four groups, and checks what a crash before each operation of the disk would leave.
  ///
  /// Group 1 stops early, so its records are copied again and again. Group 4 is removed and created anew.
  ///
  /// - Returns: The number of crashes, and of the oldest segment at the end.
  static func crashEverywhere(seed: UInt64, choose: ([Int]) -> [Int] = { $0 }) async throws -> (
    crashes: Int, oldest: Int
  ) {
    let disk = SimulatedFileSystem(journal: .nothing)
    let run = try await SharedRun(on: disk)
    let remains = Guarded<[(SimulatedFileSystem, Possible)]>([])
    disk.observeOperations { _, copy in
      remains.withLock { $0.append((copy, run.possible.withLock { $0 })) }
    }
    let steps = (1...4).map { RandomSteps.draw(14, seed: 4 * seed + $0) }
    for group in UInt64(1)...4 { try await run.create(group) }
    for round in 0..<14 {
      for group in UInt64(1)...4 where group != 1 || round < 8 {
        try await run.take(steps[Int(group) - 1][round], in: group)
      }
    }
    try await run.remove(4)
    try await run.remove(3)
    try await run.churn(12, in: 2)
    try await run.create(4, incarnation: 2)
    try await run.churn(30, in: 4)
    await run.store.close()
    let oldest = Int(try disk.names(in: "\(Self.directory)/log")[0].prefix(20)) ?? 0
    disk.crash(.keepAll)
    let all = remains.withLock { $0 }
    for (number, (copy, possible)) in choose(Array(all.indices)).map({
      (seed + UInt64($0), all[$0])
    }) {
      let modes: [CrashMode] = [
        .dropUnsynced, .keepAll, .torn(seed: number), .sectors(seed: number), .prefix(seed: number),
      ]
      copy.crash(modes[Int(number % 5)])
      let found = try await SharedRun(on: copy)
      await found.store.close()
      for group in UInt64(1)...4 {
        let corruption = try? found.log(group).corruption
        guard corruption == nil, (possible[group] ?? [nil]).contains(found.models[group]) else {
          throw Mismatch(
            text:
              "seed \(seed), crash \(number): group \(group) \(corruption.map { "\($0)" } ?? "differs")"
          )
        }
      }
    }
    return (all.count, oldest)
  }
}
