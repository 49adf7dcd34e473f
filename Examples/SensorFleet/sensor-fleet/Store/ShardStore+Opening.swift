import RaftFileStore
import RaftFiles
import SensorFleetModel

extension ShardStore {
  /// Opens a server's directory, or creates it.
  ///
  /// What the first released version stored is taken over first. That can be repeated if it is
  /// interrupted: old files are removed when the log has everything.
  static func open(
    _ directory: String, of server: ServerID, _ files: any FileSystem = SystemFileSystem(),
    log configuration: FileStoreConfiguration = ServerLog.configuration,
    isFilled: @escaping @Sendable () -> Bool = { false }
  ) async throws(StoreError) -> ShardStore {
    let blockDirectory = FilePath.joining(directory, "blocks")
    let former: [(shard: ShardID, path: String)]
    let isGuarded: Bool
    do throws(FileError) {
      try files.createDirectoryDurably(blockDirectory)
      former = try LegacyShards.shards(in: directory, files)
      isGuarded = try LegacyShards.isGuarded(directory, files)
    } catch {
      throw .file(error)
    }
    var (log, entries) = try await ServerLog.open(
      FilePath.joining(directory, "log"), of: server, files, configuration)
    do throws(StoreError) {
      if !isGuarded {
        for (shard, path) in former {
          let records = try LegacyShards.records(in: path, files)
          entries += try await log.store(
            [.dropped(shard)] + records.map { .record($0, of: shard, acknowledged: 0) })
        }
      }
      try Self.removeFormer(former, in: directory, files)
      let blocks = try Self.blocks(in: blockDirectory, files)
      let newest = blocks.map(\.file.number).max() ?? 0
      let logs = try Self.logs(entries, blocks)
      try Self.removeUnused(logs, newest: newest, in: blockDirectory, files)
      return ShardStore(
        log, logs, newestFile: newest, blocks: blockDirectory, files, isFilled: isFilled)
    } catch {
      await log.close()
      throw error
    }
  }

  private static func removeFormer(
    _ former: [(shard: ShardID, path: String)], in directory: String, _ files: any FileSystem
  ) throws(StoreError) {
    do throws(FileError) {
      try LegacyShards.guardDirectory(directory, files)
      for (_, path) in former { try LegacyShards.remove(path, files) }
    } catch {
      throw .file(error)
    }
  }

  private static func logs(
    _ entries: [(index: UInt64, entry: LogEntry)], _ blocks: [StoredBlock]
  ) throws(StoreError) -> [ShardID: ShardLog] {
    let blocks = Dictionary(grouping: blocks, by: \.shard)
    let parts = Dictionary(grouping: entries) { $0.entry.shard }
    var logs: [ShardID: ShardLog] = [:]
    for shard in Set(blocks.keys).union(parts.keys) {
      logs[shard] = try ShardLog(of: shard, blocks[shard] ?? [], parts[shard] ?? [])
    }
    return logs
  }

  private static func blocks(
    in directory: String, _ files: any FileSystem
  ) throws(StoreError) -> [StoredBlock] {
    var blocks: [StoredBlock] = []
    var corrupt: String?
    do throws(FileError) {
      for name in try files.names(in: directory) {
        let path = FilePath.joining(directory, name)
        if name.hasSuffix(".new") {
          try files.remove(path)
        } else if name.hasSuffix(".blocks") {
          guard let found = try BlockFile.open(path, files) else {
            corrupt = path
            break
          }
          blocks += found.blocks
        }
      }
    } catch {
      throw .file(error)
    }
    if let corrupt { throw .corrupt(corrupt) }
    return blocks
  }

  /// Removes the files of which no shard uses a block, except the newest: it says which copies began
  /// anew.
  static func removeUnused(
    _ logs: [ShardID: ShardLog], newest: UInt64, in directory: String, _ files: any FileSystem
  ) throws(StoreError) {
    let used = Set(logs.values.flatMap { $0.blocks.map(\.file.number) } + [newest])
    do throws(FileError) {
      for name in try files.names(in: directory) where name.hasSuffix(".blocks") {
        if let number = UInt64(name.dropLast(7)), !used.contains(number) {
          try files.remove(FilePath.joining(directory, name))
        }
      }
    } catch {
      throw .file(error)
    }
  }
}
