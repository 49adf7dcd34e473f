package import Raft
internal import RaftCodec
internal import RaftConcurrency
internal import RaftFiles

extension SharedStore {
  /// Whether a directory has the shared log of a host, even with a corrupt identity file.
  package static func exists(in directory: String) -> Bool {
    let (layout, files) = (DirectoryLayout(root: directory), SystemFileSystem())
    guard let bytes = try? files.readFile(at: layout.identity),
      let identity = try? DirectoryIdentity(decoding: bytes)
    else { return !files.lacks(FilePath.joining(directory, "REGISTRY")) }
    return identity.isShared
  }

  /// Reads all intact records of a stopped host, and writes nothing; its logs can only be read.
  ///
  /// - Returns: Also the corruption that was skipped. A group may then lack any of its records.
  package static func view(directory: String) throws(StorageError)
    -> (store: SharedStore, node: NodeID, corruption: [StorageError])
  {
    let (layout, files) = (DirectoryLayout(root: directory), SystemFileSystem())
    let lock = try FileStoreView.claim(layout, files)
    let names = SegmentNames(try onDisk { () throws(FileError) in try files.names(in: layout.log) })
    var (segments, corruption): ([SegmentFile], [StorageError]) = ([], [])
    if !names.forgotten.isEmpty { corruption.append(.corrupt(layout.log, "a file is missing")) }
    for number in names.forgotten + names.consecutive {
      do { segments.append(try SegmentChain.open(number, .readOnly, in: layout, files, nil)) } catch
      {
        guard error.kind == .corrupted else { throw error }
        corruption.append(error)
      }
    }
    let known = try? DirectoryIdentity.read(in: layout, files, isShared: true)
    guard
      let (node, incarnation) = segments.last.map({ ($0.header.node, $0.header.incarnation) })
        ?? known.map({ ($0.node, $0.incarnation) })
    else { throw .corrupt(layout.log, SegmentChain.isEmpty) }
    let identity =
      known ?? DirectoryIdentity(node: node, incarnation: incarnation, cluster: nil, stage: .ready)
    if let lost = SegmentChain.missing(behind: [0] + names.consecutive, identity, in: layout) {
      corruption.append(StorageError(lost))
    }
    var indexes: [UInt64: GroupIndex] = [:]
    for segment in segments {
      let next = segments.first { $0.header.number == segment.header.number + 1 }
      do {
        try Self.replay(segment, through: next?.header.previousEnd, in: layout, into: &indexes) {
          corruption.append(.corrupt(segment.path, $0))
        }
      } catch {
        guard error.kind == .corrupted else { throw error }
        corruption.append(error)
        Self.noteHole(in: &indexes)
      }
      if next == nil, segment !== segments.last { Self.noteHole(in: &indexes) }
      segment.release()
    }
    let store = try SharedStore(
      LockedDirectory(viewing: layout, files, identity, lock),
      FileStoreConfiguration(sealDelay: nil, scrubRate: nil))
    store.log.state.withLock { state in
      for segment in segments { state.segments[segment.header.number] = segment }
      for (group, index) in indexes { state.groups[group] = GroupLog(group, index, in: store.log) }
    }
    return (store, node, corruption.map(\.withoutRebuilding))
  }

  private static func noteHole(in indexes: inout [UInt64: GroupIndex]) {
    for position in indexes.indices { indexes.values[position].noteHole() }
  }

  private static func replay(
    _ segment: SegmentFile, through end: SegmentPosition?, in layout: DirectoryLayout,
    into indexes: inout [UInt64: GroupIndex], report: (String) -> Void
  ) throws(StorageError) {
    let file = try onDisk { () throws(FileError) in try segment.file() }
    let size = try onDisk { () throws(FileError) in try file.size() }
    var (reader, start) = (RecordReader(segment, lookahead: 1 << 16), SegmentPosition?.none)
    repeat {
      let verdict = try SegmentScan.run(segment, from: start, through: end) {
        (scanned) throws(CodecError) in
        _ = try Self.apply(scanned, in: segment.header.number, to: &indexes)
      }
      guard case .damaged(let position, _, _) = verdict else {
        let last = try SegmentScan.end(of: segment, verdict, after: nil).offset
        guard end == nil else { return }
        return try LogEnd(of: file, salt: segment.header.salt, in: layout, segment.fileSystem)
          .loss(ifEndingAt: last, of: segment).map(report) ?? ()
      }
      report(verdict.description)
      Self.noteHole(in: &indexes)
      start = try reader.first(from: position.offset, before: size) {
        $0.sequence > position.nextSequence
      }?.header.start
    } while start != nil
  }
}

extension GroupLog {
  /// The entries of each record that is not known to be corrupt, and where a hole may separate them.
  package var intactRuns: (runs: [LogGap], breaks: [LogIndex]) {
    let index = self.log.state.withLock { _ in self.index }
    return (index.runs.compactMap { index.lost[$1.location] == nil ? $1.gap : nil }, index.breaks)
  }

  /// The directory with the replica's files, also if the record of its incarnation is lost.
  package var foundDirectory: String {
    let root = self.log.directory.layout.snapshots
    guard self.identity == nil, let names = try? self.log.directory.fileSystem.names(in: root),
      case let own = names.filter({ $0.hasPrefix("\(self.group)-") }), own.count == 1
    else { return self.directory }
    return FilePath.joining(root, own[0])
  }

  /// The group's cluster, unless its record is lost.
  package var cluster: ClusterID? { self.log.state.withLock { _ in self.index.state.cluster } }

  /// What the records of a viewed store say about this replica, and what they show to be missing.
  package var summary: (vote: Vote?, purged: LogID?, last: LogID?, loss: StorageError?) {
    var index = self.log.state.withLock { _ in self.index }
    index.check(in: self.log.directory.layout.log)
    let state = index.state
    return (state.vote, state.purged, state.last, index.corruption?.withoutRebuilding)
  }
}
