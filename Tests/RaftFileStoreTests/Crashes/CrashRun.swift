import Raft
import RaftFileStore
import RaftFiles
import RaftStoreTesting
import Synchronization
import Testing

/// One run of a store, step by step, with a crash just before each of its file operations.
///
/// The steps run once: before each operation the disk is copied, together with what is reported
/// as durable at that time. So each operation is a crash point exactly once.
struct CrashRun: Sendable, CustomTestStringConvertible {
  /// A point at which the machine might have crashed.
  struct CrashPoint: Sendable {
    /// The number of the file operation that comes next.
    let operation: Int
    let disk: SimulatedFileSystem
    /// Which of the models is reported as durable.
    let acknowledged: Int
    /// The last of the models that was begun.
    let issued: Int
    /// The last snapshot whose commit has returned.
    let snapshot: LogID?
  }

  /// The progress of the run, as the threads of the store see it.
  private final class Progress: Sendable {
    struct State: Sendable {
      var acknowledged = 0
      var issued = 0
      var snapshot: LogID?
      var times: [CrashPoint] = []
    }

    let state = Mutex(State())

    func note(_ operation: Int, _ disk: SimulatedFileSystem) {
      self.state.withLock { state in
        state.times.append(
          CrashPoint(
            operation: operation, disk: disk, acknowledged: state.acknowledged,
            issued: state.issued, snapshot: state.snapshot))
      }
    }
  }

  let name: String
  let steps: [Step]
  let segmentSize: Int
  let allocation: SegmentAllocation

  var testDescription: String { "\(self.name), \(self.allocation)" }

  /// The models before the first step and after each one.
  var models: [StoreModel] {
    self.steps.reduce(into: [StoreModel()]) { models, step in
      models.append(models[models.count - 1].after(step))
    }
  }

  /// The last model that is reported as durable before the close.
  var lastReported: Int {
    self.steps.indices.last {
      switch self.steps[$0] {
      case .adopt, .vote, .append: true
      case .note, .truncate, .purge, .snapshot: false
      }
    }.map { $0 + 1 } ?? 0
  }

  func open(_ disk: SimulatedFileSystem) async throws(StorageError) -> OpenStore {
    try await OpenStore.open(
      disk, segmentSize: self.segmentSize, allocation: self.allocation, reserveSize: 3000,
      tailSize: 1)
  }

  /// Runs from the first opening to the close; returns all crash points, and the final state.
  func live() async throws -> [CrashPoint] {
    let disk = SimulatedFileSystem(journal: .nothing)
    let progress = Progress()
    disk.observeOperations { progress.note($0, $1) }
    try await self.live(on: disk, progress)
    progress.note(disk.operationCount + 1, disk.copy())
    return progress.state.withLock { $0.times }
  }

  /// How many operations the run has, from the first directory on.
  func countOperations() async throws -> Int {
    let disk = SimulatedFileSystem(journal: .nothing)
    try await self.live(on: disk, Progress())
    return disk.operationCount
  }

  /// Runs on a disk that fails at this operation; returns the state in which the run ended.
  func live(failingAt operation: Int, with fault: FileFault) async throws -> CrashPoint {
    let disk = SimulatedFileSystem(journal: .nothing)
    let progress = Progress()
    disk.fail(operation: operation, with: fault.code)
    try? await self.live(on: disk, progress)
    progress.note(operation, disk.copy())
    return progress.state.withLock { $0.times[0] }
  }

  private func live(on disk: SimulatedFileSystem, _ progress: Progress) async throws {
    let open = try await self.open(disk)
    do {
      for (index, (step, model)) in zip(self.steps, self.models).enumerated() {
        progress.state.withLock { $0.issued = index + 1 }
        try await open.take(step, next: model.next, after: model) { error in
          if error == nil { progress.state.withLock { $0.acknowledged = index + 1 } }
        }
        if case .snapshot(let logID) = step { progress.state.withLock { $0.snapshot = logID } }
      }
    } catch {
      await open.store.close()
      throw error
    }
    await open.store.close()
  }
}
