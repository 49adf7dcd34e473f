import Raft
import RaftCodec
import RaftConcurrency
import RaftFileStore
import RaftFiles
import RaftStoreTesting
import Testing

/// A log that allows repairs: that of a file store, or group 1 of a shared store.
struct RepairRun {
  let log: any RepairableLogStore
  let snapshots: FileSnapshotStore
  let shared: SharedStore?
  let loaded: StoredLog
  private let all = Guarded<[(kind: String, error: StorageError)]>([])
  private let stream = AsyncStream.makeStream(of: String.self)

  init(
    _ disk: any FileSystem, isShared: Bool = false, segmentSize: Int = 1400, scrubs: Bool = false,
    tailSize: Int = 1
  ) async throws(StorageError) {
    var configuration = FileStoreConfiguration(
      segmentSize: segmentSize, segmentAllocation: .asWritten, reserveSize: 0, tailSize: tailSize,
      sealDelay: nil, scrubRate: scrubs ? 1 << 30 : nil)
    configuration.correctsIdentity = true
    if isShared {
      let store = try await SharedStore.open(
        directory: OpenStore.directory, node: 7, sizeMax: 1 << 20, configuration: configuration,
        fileSystem: disk)
      if store.groups.isEmpty {
        _ = try await store.create(1, named: "g1", incarnation: Incarnation(1))
      }
      (self.log, self.snapshots, self.shared) = (store.groups[0], store.groups[0].snapshots, store)
    } else {
      let store = try await FileStore.open(
        directory: OpenStore.directory, node: 7, fileSystem: disk, configuration: configuration)
      (self.log, self.snapshots, self.shared) = (store.log, store.snapshots, nil)
    }
    self.log.allowRepairs { [all, stream] finding in
      let item: (String, StorageError) =
        switch finding {
        case .gap(let error): ("gap", error)
        case .corrected(let error): ("corrected", error)
        case .snapshot(_, let error): ("snapshot", error)
        case .unrepairable(let error): ("unrepairable", error)
        }
      #expect(item.1.message.contains("rebuild") == (item.0 == "unrepairable"))
      all.withLock { $0.append(item) }
      stream.continuation.yield(item.0)
    }
    do throws(StorageError) {
      self.loaded = try await self.log.load()
    } catch {
      await self.log.close()
      await self.shared?.close()
      throw error
    }
  }

  /// A disk with a closed log after these steps.
  static func disk(after steps: [Step], isShared: Bool = false, segmentSize: Int = 1400)
    async throws -> (SimulatedFileSystem, StoreModel)
  {
    let disk = SimulatedFileSystem(journal: .nothing)
    let run = try await RepairRun(disk, isShared: isShared, segmentSize: segmentSize)
    let model = try await run.take(steps, after: StoreModel())
    await run.close()
    return (disk, model)
  }

  var findings: [String] { self.all.withLock { $0.map(\.kind) } }
  var messages: [String] { self.all.withLock { $0.map(\.error.message) } }

  func nextFinding() async -> String? { await self.stream.stream.first { _ in true } }

  func take(_ steps: [Step], after model: StoreModel) async throws -> StoreModel {
    var model = model
    for step in steps {
      switch step {
      case .adopt(let cluster): _ = self.log.adopt(cluster, completion: .ignored)
      case .vote(let vote): _ = self.log.save(vote, completion: .ignored)
      case .append:
        _ = step.slice(from: model.next).map { self.log.append($0, completion: .ignored) }
      case .note(let index): model.item(index).map { self.log.note(committed: $0.logID) }
      case .truncate(let index): self.log.truncate(after: model.item(index)?.logID)
      case .purge(let logID): self.log.purge(through: logID)
      case .snapshot: continue
      }
      try await self.log.repair(with: [])
      model = model.after(step)
    }
    return model
  }

  /// Checks that each entry is right or in a gap with its log ID; returns those in gaps.
  @discardableResult
  func check(_ model: StoreModel) async throws -> [StoreModel.Item] {
    #expect(self.log.bounds == (model.purged, model.last))
    var (rest, lost) = (model.entries[...], [StoreModel.Item]())
    while let id = rest.first?.logID {
      do throws(StorageError) {
        let items = try await self.log.entries(
          from: id.index, through: model.last!.index, byteLimit: 1 << 20
        )
        .flatMap(StoreModel.items)
        #expect(rest.starts(with: items))
        rest.removeFirst(items.count)
      } catch {
        let gap = self.log.gaps.first { $0.first <= id.index && id.index <= $0.last }
        guard error.kind == .corrupted, gap?.leader == id.leader else { throw error }
        lost.append(rest.removeFirst())
      }
    }
    #expect(self.log.gaps.flatMap { $0.first...$0.last } == lost.map(\.logID.index))
    return lost
  }

  /// Checks the log, and supplies what it lacks in two calls, the later entries first.
  func repair(_ model: StoreModel) async throws {
    #expect(self.loaded.vote == model.vote && self.loaded.cluster == model.cluster)
    let lost = try await self.check(model).map(\.slice)
    guard !lost.isEmpty else { return }
    try await self.log.repair(with: Array(lost.dropFirst()))
    #expect(self.log.gaps.map(\.lastLogID) == [lost[0].lastLogID])
    try await self.log.repair(with: lost)
    #expect(try await self.check(model) == [])
  }

  func close() async {
    await self.log.close()
    await self.shared?.close()
  }

  /// Checks that after a power cut the log opens without repairs, and has all entries.
  static func expectIntact(_ disk: SimulatedFileSystem, _ model: StoreModel, isShared: Bool = false)
    async throws
  {
    let copy = disk.copy()
    copy.crash(.dropUnsynced)
    let found: StoreModel?
    if isShared {
      let run = try await SharedRun(on: copy)
      found = run.models[1]
      await run.store.close()
    } else {
      found = try await OpenStore.open(copy).readAndClose()
    }
    #expect(found?.entries == model.entries && found?.vote == model.vote)
  }
}

extension StoreModel.Item {
  /// The entry as a peer sends it.
  var slice: EntrySlice {
    let run = EntryRun(
      leader: self.logID.leader, first: self.logID.index, count: 1, byteCount: self.payload.count,
      kind: .command, timestamp: Timestamp(nanoseconds: self.logID.leader.term.rawValue))
    return EntrySlice(EntryChunk(run: run, bytes: self.payload, ends: [UInt32(run.byteCount)]))
  }
}

extension SimulatedFileSystem {
  func segments() throws -> [String] {
    try self.names(in: "/data/node/log").map { "/data/node/log/" + $0 }.filter {
      $0.hasSuffix(".log")
    }
  }

  /// The records of each segment, up to the first corrupt one.
  func records() throws -> [(path: String, record: ScannedRecord)] {
    var found: [(String, ScannedRecord)] = []
    for path in try self.segments() {
      let bytes = try self.readFile(at: path)
      let salt = try SegmentHeader(decoding: bytes).salt
      var offset = SegmentHeader.size
      while let record = try? ScannedRecord(at: offset, of: bytes, offset: offset, salt: salt) {
        found.append((path, record))
        offset = record.header.end.offset
      }
    }
    return found
  }

  /// Removes the parity file of a segment or snapshot, and the stripes behind a segment's records.
  func removeParity(of path: String) throws {
    if !self.lacks(path + ".parity") {
      try self.remove(path + ".parity")
      try self.syncDirectory(FilePath.parent(of: path))
    }
    let (bytes, file) = try (self.readFile(at: path), self.open(path, .readWrite))
    defer { file.close() }
    for offset in stride(from: 0, to: bytes.count, by: Stripe.blockSize) {
      guard let length = Stripe.length(at: offset, of: bytes) else { continue }
      try file.write([UInt8](repeating: 0, count: length), at: offset)
    }
  }

  /// Leaves a log that grows as it is written as release 0.4.0 does without repairs.
  func removeAllButRecords() throws {
    let records = try self.records()
    for path in try self.segments() {
      try self.removeParity(of: path)
      let file = try self.open(path, .readWrite)
      defer { file.close() }
      try file.truncate(to: try #require(records.last { $0.path == path }).record.header.end.offset)
      try file.sync()
    }
    try self.remove(OpenStore.directory + "/SYNCED")
  }

  /// The names in a directory, without those of parity files.
  func dataNames(in directory: String) throws -> [String] {
    try self.names(in: directory).filter { !$0.hasSuffix(".parity") }
  }

  /// Changes bytes of the last record that begins with this entry; by default one of its payloads.
  ///
  /// - Parameter keepingParityAway: Whether a running log fails to write the stripe that it has in memory.
  func change(
    _ range: Range<Int> = 125..<126, ofEntry index: LogIndex, keepingParityAway: Bool = false
  ) throws {
    let (path, record) = try #require(
      try self.records().last { (try? $1.entryRun().first) == index })
    let start = record.header.offset + range.lowerBound
    try self.change(start..<(start + range.count), in: path)
    if keepingParityAway { self.failNext(.truncate, on: path + ".parity", with: .noSpace) }
  }

  /// Changes bytes of a file that, like one of release 0.4.0, has no parity to restore them from.
  func change(_ range: Range<Int>, in path: String, to value: UInt8? = nil) throws {
    try self.removeParity(of: path)
    let file = try self.open(path, .readWrite)
    let bytes = zip(range, try file.read(upTo: range.count, at: range.lowerBound))
    try file.write(bytes.map { value ?? $1 ^ UInt8($0 % 255 + 1) }, at: range.lowerBound)
    try file.sync()
  }
}
