internal import Raft
import RaftConcurrency

/// The steps of a run of stores, and what a power cut would have left at each point.
final class PowerCutRecord: Sendable {
  /// A point at which the power could have been cut.
  struct CutPoint: Sendable {
    /// A description for messages.
    let name: String
    /// The index of the model that is reported as durable.
    let acknowledged: Int
    /// The last committed snapshot.
    let snapshot: LogID?
    let remains: CrashImage
  }

  /// A snapshot whose writing has begun.
  struct Draft: Sendable {
    let meta: SnapshotMeta
    let content: [UInt8]
  }

  private struct State: Sendable {
    var models: [LogModel]
    /// The index of the model after each write, by the write's number.
    var indices: [UInt64: Int] = [:]
    var acknowledged = 0
    var drafts: [Draft] = []
    var snapshot: LogID?
    var times: [CutPoint] = []
    var failure: ExpectationFailure?
    var seed: UInt64 = 0
  }

  private let state: Guarded<State>
  private let cutting: @Sendable (UInt64) throws -> CrashImage

  init(_ start: LogModel, cutting: @escaping @Sendable (UInt64) throws -> CrashImage) {
    self.state = Guarded(State(models: [start]))
    self.cutting = cutting
  }

  /// Notes the expected content of the log.
  func changed(to model: LogModel) {
    self.state.withLock { $0.models.append(model) }
  }

  /// Notes that this write is about to be made.
  func issued(_ sequence: UInt64) {
    self.state.withLock { $0.indices[sequence] = $0.models.count - 1 }
  }

  /// Notes that this write was reported as durable, and takes a copy before any reaction to it.
  func reported(_ sequence: UInt64) {
    self.state.withLock { state in
      guard let location = state.indices[sequence] else { return }
      state.acknowledged = max(state.acknowledged, location)
    }
    self.cut("when write \(sequence) was reported")
  }

  /// Notes that a snapshot is about to be written.
  func began(_ meta: SnapshotMeta, content: [UInt8]) {
    self.state.withLock { $0.drafts.append(Draft(meta: meta, content: content)) }
  }

  /// Notes that a snapshot is committed.
  func committed(_ logID: LogID) {
    self.state.withLock { $0.snapshot = max($0.snapshot ?? logID, logID) }
  }

  /// Copies what a power cut at this point would leave.
  func cut(_ name: String) {
    let (acknowledged, snapshot, seed) = self.state.withLock { state in
      state.seed += 1
      return (state.acknowledged, state.snapshot, state.seed)
    }
    do {
      let remains = try self.cutting(seed)
      let time = CutPoint(
        name: name, acknowledged: acknowledged, snapshot: snapshot, remains: remains)
      self.state.withLock { $0.times.append(time) }
    } catch {
      let deviation = ExpectationFailure(
        expected: "the remains of a power cut \(name)", error: error)
      self.state.withLock { $0.failure = $0.failure ?? deviation }
    }
  }

  /// All crash points in order.
  func cutPoints() throws -> [CutPoint] {
    if let failure = self.state.withLock({ $0.failure }) { throw failure }
    return self.state.withLock { $0.times }
  }

  /// The possible content of the log after a power cut at this point.
  func possibleModels(at time: CutPoint) -> ArraySlice<LogModel> {
    self.state.withLock { $0.models[time.acknowledged...] }
  }

  /// The last snapshot begun with this position, if there was one.
  func draft(at logID: LogID) -> Draft? {
    self.state.withLock { state in state.drafts.last { $0.meta.lastLogID == logID } }
  }
}
