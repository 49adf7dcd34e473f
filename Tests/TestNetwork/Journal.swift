package import Raft

/// A machine for tests: the texts that were applied, in order.
package struct Journal: SynchronousStateMachine {
  package static let mediaType = "application/json"

  package private(set) var lines: [String] = []

  package init() {}

  package static func encode(_ command: String, into writer: inout PayloadWriter) {
    writer.write(command.utf8)
  }

  package static func decode(_ payload: PayloadReader) throws -> String {
    String(decoding: payload.bytes, as: UTF8.self)
  }

  package mutating func apply(_ command: String, in context: ApplyContext) throws -> Int {
    self.lines.append(command)
    return self.lines.count
  }

  package mutating func freeze() async throws -> any FrozenState { Frozen(lines: self.lines) }

  package mutating func restore(
    from snapshot: SnapshotMeta, reading content: any SnapshotReader
  ) async throws {
    var bytes: [UInt8] = []
    while let piece = try await content.next() { bytes += piece }
    self.lines = String(decoding: bytes, as: UTF8.self).split(separator: "\n").map(String.init)
  }

  private struct Frozen: FrozenState {
    let lines: [String]

    func write(to sink: SnapshotSink) async throws {
      for line in self.lines { try await sink.write(Array("\(line)\n".utf8)) }
    }
  }
}
