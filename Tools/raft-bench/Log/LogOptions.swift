import RaftCommandLine

/// What `raft-bench log` measures.
struct LogOptions: Sendable {
  enum Store: String, CaseIterable, Sendable {
    case file
    case rocksdb
  }

  /// What is measured in turns with the store.
  enum Baseline: String, CaseIterable, Sendable {
    case rocksdb
  }

  var store = Store.file
  var rival: Baseline?
  var entryBytes = 256
  var writers = 64
  var seconds = 5
  /// Where the store's directory is made; it is removed afterwards.
  var directory = "."
  /// How many entries a log has that is opened again; `nil` measures writing.
  var reopens: Int?
  var format = OutputFormat.text

  init(_ arguments: Arguments) throws(UsageError) {
    self.entryBytes = try arguments.magnitude("entry-bytes", in: 0...(8 << 20)) ?? self.entryBytes
    self.writers = try arguments.magnitude("writers", in: 1...100_000) ?? self.writers
    self.seconds = try arguments.magnitude("seconds", in: 1...3600) ?? self.seconds
    self.reopens = try arguments.magnitude("reopen", in: 1...1_000_000_000)
    self.format = try arguments.choice("format") ?? .text
    self.store = try arguments.choice("store") ?? .file
    self.rival = try arguments.choice("beside")
    self.directory = arguments.value("directory") ?? self.directory
    #if !RocksDB
    guard self.store != .rocksdb, self.rival == nil else {
      throw UsageError(
        "this raft-bench was built without RocksDB: install librocksdb-dev, and build it with 'swift "
          + "build -c release --traits RocksDB --product raft-bench'")
    }
    #endif
    guard self.reopens == nil || self.rival == nil else {
      throw UsageError("--beside is measured by writing: leave it out with --reopen")
    }
  }
}
