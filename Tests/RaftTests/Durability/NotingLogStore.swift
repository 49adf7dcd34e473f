import Raft
import RaftStoreTesting

/// A log store that marks each of its reports in the journal of the disk below it.
final class NotingLogStore: ForwardingLogStore {
  let base: any LogStore
  private let disk: SimulatedFileSystem

  init(_ base: any LogStore, on disk: SimulatedFileSystem) {
    self.base = base
    self.disk = disk
  }

  static func mark(_ sequence: UInt64) -> String { "flushed #\(sequence)" }

  func write(_ completion: IOCompletion, _ body: (IOCompletion) -> Durability) -> Durability {
    body(
      IOCompletion(io: completion.io) { [disk] io, error in
        if let error { return completion.failed(error) }
        disk.note(Self.mark(io.sequence))
        completion.flushed()
      })
  }
}

extension FileJournal {
  /// The first write to a log file that was not durable when the store made this report.
  ///
  /// The store's one thread writes, syncs and reports, in this order: at a report everything that
  /// it had written must be durable.
  func firstUncovered(at report: Int) -> FileEvent? {
    var ends: [String: Int] = [:]
    for event in self.events where event.sequence < report {
      switch event.action {
      case .wrote(let path, let range) where path.hasSuffix(".log"):
        ends[path] = max(ends[path] ?? 0, range.upperBound)
      case .removed(let path): ends[path] = nil
      default: break
      }
    }
    for (path, end) in ends.sorted(by: { $0.key < $1.key }) {
      if case .uncovered(let event) = self.coverage(of: 0..<end, in: path, before: report) {
        return event
      }
    }
    return nil
  }
}
