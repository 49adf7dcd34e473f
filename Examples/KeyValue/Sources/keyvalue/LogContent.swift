import Foundation
import Raft
import RaftStoreCoding

/// One call that changes a ``DiskLog``, as it is stored.
enum LogWrite: Codable, Sendable {
  /// The first write of a file that holds the whole log.
  case begin(Incarnation)
  case adopt(ClusterID)
  case save(Vote)
  /// The bytes of an `EntrySlice`.
  case append(Data)
  case truncate(after: LogID?)
  case purge(through: LogID)
  case note(committed: LogID)
}

/// What a ``DiskLog`` holds after a sequence of writes.
struct LogContent: Sendable {
  private(set) var stored = StoredLog(incarnation: Incarnation(.random(in: 1 ... .max)))
  private(set) var entries = LogEntries()

  mutating func apply(_ write: LogWrite) throws(StorageError) {
    switch write {
    case .begin(let incarnation): self.stored.incarnation = incarnation
    case .adopt(let cluster): self.stored.cluster = cluster
    case .save(let vote): self.stored.vote = vote
    case .append(let bytes): try self.entries.append(EntrySlice(decoding: [UInt8](bytes)))
    case .truncate(let last): self.entries.truncate(after: last)
    case .purge(let position): self.entries.purge(through: position)
    case .note(let committed): self.stored.committed = committed
    }
    self.stored.purged = self.entries.purged
    self.stored.last = self.entries.last
  }

  /// The shortest sequence of writes that gives this content.
  var writes: [LogWrite] {
    let head: [LogWrite?] = [
      .begin(self.stored.incarnation),
      self.stored.cluster.map(LogWrite.adopt),
      self.stored.vote.map(LogWrite.save),
      self.stored.purged.map(LogWrite.purge),
      self.stored.committed.map(LogWrite.note),
    ]
    return head.compactMap(\.self) + self.entries.slices.map { .append(Data($0.encoded())) }
  }
}
