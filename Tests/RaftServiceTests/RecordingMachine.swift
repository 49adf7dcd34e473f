import Raft

/// A machine that keeps the bytes of all commands.
struct RecordingMachine: SynchronousStateMachine, FrozenState {
  private(set) var bytes: [UInt8] = []

  mutating func apply(_ command: [UInt8], in context: ApplyContext) -> Int {
    self.bytes += command
    return self.bytes.count
  }

  func freeze() -> any FrozenState { self }

  func write(to sink: SnapshotSink) async throws {
    try await sink.write(self.bytes)
  }

  mutating func restore(
    from snapshot: SnapshotMeta, reading content: any SnapshotReader
  ) async throws {
    self.bytes = []
    while let piece = try await content.next() { self.bytes += piece }
  }
}
