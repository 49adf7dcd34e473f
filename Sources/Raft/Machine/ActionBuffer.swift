package import RaftConcurrency
import Synchronization

/// A change of the timers, events or side effects that are replicated beside the machine.
package enum Action: Hashable, Sendable {
  /// Sets a timer for an encoded command, in place of the one with the same ID.
  case schedule([UInt8], at: Timestamp, id: String?)
  case cancel(id: String)
  case publish([UInt8])
  case perform([UInt8])
  // Release 0.5.0 cannot read the following.
  /// Sets a recurring timer; a pending one with this ID and interval keeps its time, unless that is to be `inPhase`.
  indirect case recur([UInt8], first: Timestamp, interval: UInt64, inPhase: Bool, id: String)
  /// Asks for a side effect, in place of the one with the same name.
  indirect case request([UInt8], EffectOptions)
  case cancelEffect(name: String)
  // Release 0.6.0 cannot read the following, nor a request that keeps an effect that is given up.
  /// Cancels a side effect, whose completion is applied nevertheless.
  case cancelKeepingCompletion(name: String)
  /// Says when the side effect was asked for that the command completes; the IDs of the other actions follow from it.
  case completing(effectOf: Timestamp)
}

/// What a command can say about a side effect; times are in nanoseconds.
package struct EffectOptions: Hashable, Sendable {
  package var name: String?
  package var queue: String?
  /// How many attempts of the queue may run, and how many of its effects may be pending.
  package var (concurrency, capacity): (UInt32, UInt32) = (.max, .max)
  package var attemptsMax = UInt32.max
  package var (pause, pauseMax): (UInt64, UInt64) = (1_000_000_000, 300_000_000_000)
  /// The encoded command that is applied when it has ended.
  package var completion: [UInt8]?
  /// Whether it stays for an operator when it is given up, however many others follow.
  package var keepsGivenUp: Bool = false

  package init() {}
}

/// What a machine keeps between commands in order to undo one that fails.
package protocol CommandUndo: AnyObject {
  /// Frees what is cheap to make again, since the machine has become idle.
  func rest()
  /// Drops or renews what was computed beside this machine, and may differ from it if a command was not deterministic.
  func refresh(from machine: Any)
}

/// Collects the actions of the command that is being applied, which reaches it through its context.
@usableFromInline
package final class ActionBuffer: Sendable {
  /// What one command has left.
  package struct Content: Sendable {
    package var actions: [Action] = []
    /// Why an action could not be encoded.
    package var fault: String?
    /// The same, if the command was undone for that reason.
    package var rejection: String?
    /// The error with which the command has failed.
    package var failure: (any Error)?
    /// Whether the command has not meant to fail in this way.
    package var isFailureUndeclared = false
    /// Whether it had begun to change the state when it failed, which was undone.
    package var isUndone = false
    /// What the application should do otherwise, although the command is complete.
    package var mistake: String?
    /// For the command of a timer: when that was due, and how the side effect has ended that it completes.
    package var timer: (due: Timestamp, outcome: (any Sendable)?)?
  }

  /// How much of the content a command had when an operation inside it began.
  package struct Mark {
    fileprivate let actionCount: Int
    fileprivate let fault: String?
    fileprivate let mistake: String?
  }

  /// Encodes the command of a timer as the node's machine does.
  package let encodeCommand: @Sendable (any Sendable, inout PayloadWriter) -> Void
  /// Whether commands are searched for mistakes, whatever that costs.
  package let isUnderTest: Bool
  /// Whether a timer is set although its operation is not listed.
  package var keepsUnlistedTimers: Bool {
    get { self.keepsUnlisted.load(ordering: .relaxed) }
    set { self.keepsUnlisted.store(newValue, ordering: .relaxed) }
  }
  /// Whether only this replica runs the command, as the leader, and can roll it back.
  package var isEvaluating: Bool {
    get { self.evaluates.load(ordering: .relaxed) }
    set { self.evaluates.store(newValue, ordering: .relaxed) }
  }
  /// What the timers and effects of such a command may add to the disks.
  package let room = Guarded(DiskRoom.unlimited)
  /// That of the log's disk.
  private let reserveSize: Int
  /// Why such a command must not use an action; set before the node runs.
  package let obstacle = GuardedClosure<@Sendable (Action) -> String?>({ _ in nil })
  /// Whether such a command is rolled back if it adds to a full queue of side effects.
  @exclusivity(unchecked) package nonisolated(unsafe) var checksQueues = false
  /// Returns whether actions add to such a queue; set before the node runs.
  package let fillsQueue = GuardedClosure<@Sendable ([Action]) -> Bool>({ _ in false })
  /// Measures the operations of a state in memory; set before the node runs.
  @exclusivity(unchecked) package internal(set) nonisolated(unsafe) var callMeter: CallMeter?
  /// Whether the membership in force has operations undone that fail.
  package var undoesFailures: Bool {
    get { self.undoes.load(ordering: .relaxed) }
    set { self.undoes.store(newValue, ordering: .relaxed) }
  }
  /// The type of the node's machine.
  package let machine: Any.Type
  /// Belongs to whoever has the machine, and is dropped when anything but a command changes the state.
  @exclusivity(unchecked) package nonisolated(unsafe) var undo: (any CommandUndo)?
  /// How many operations are running, one inside the other.
  @exclusivity(unchecked) package nonisolated(unsafe) var depth = 0
  /// Whether the command is running a second time, on another state, so that its actions are ignored.
  @exclusivity(unchecked) package nonisolated(unsafe) var isRehearsing = false
  private let keepsUnlisted = Atomic(false)
  private let undoes = Atomic(false)
  private let evaluates = Atomic(false)
  private let decodeName: @Sendable (PayloadReader) throws -> String
  private let content = Guarded(Content())
  /// Whether there is content, so that a command without any takes no lock.
  private let isUsed = Atomic(false)

  package init<Machine: StateMachine>(
    for _: Machine.Type, isUnderTest: Bool = false, reserveSize: Int = 0
  ) {
    self.machine = Machine.self
    self.reserveSize = reserveSize
    self.isUnderTest = isUnderTest
    self.decodeName = {
      commandName(of: try Machine.decode($0.rejectingUnknownFields(of: Machine.self)))
    }
    self.encodeCommand = { command, writer in
      guard let command = command as? Machine.Command else {
        return writer.reject("\(type(of: command)) is not a command of \(Machine.self)", from: 0)
      }
      writer.encode(command, of: Machine.self)
    }
  }

  package var fault: String? { self.isEmpty ? nil : self.content.withLock { $0.fault } }

  package var rejection: String? { self.isEmpty ? nil : self.content.withLock { $0.rejection } }

  /// Whether the command has asked for a side effect with a completion.
  package var hasCompletion: Bool {
    self.content.withLock { $0.actions }.contains {
      if case .request(_, let options) = $0 { options.completion != nil } else { false }
    }
  }

  /// Whether the command must be rolled back because of a full queue of side effects.
  package var exceedsBacklog: Bool {
    self.checksQueues && self.fillsQueue.current(self.content.withLock { $0.actions })
  }

  /// Takes the ``room`` for the command's timers and side effects; returns `false` if they do not fit.
  ///
  /// Timers that recur, or that a timer sets, count as those of a deletion do, so that periodic work goes on.
  /// All others count as upkeep: a command that adds pages is rejected for those.
  ///
  /// - Parameter cost: That of the changes so far.
  package func takeRoom(beside cost: Int, isDeletion: Bool) -> Bool {
    guard !self.isEmpty else { return true }
    let (actions, isOfTimer) = self.content.withLock { ($0.actions, $0.timer != nil) }
    var (total, isPeriodic) = (0, true)
    for action in actions {
      let byteCount: Int
      switch action {
      case .perform(let bytes): (byteCount, isPeriodic) = (bytes.count, false)
      case .request(let bytes, let options):
        (byteCount, isPeriodic) = (bytes.count + (options.completion?.count ?? 0), false)
      case .schedule(let bytes, _, _):
        (byteCount, isPeriodic) = (bytes.count, isPeriodic && isOfTimer)
      case .recur(let bytes, _, _, _, _): byteCount = bytes.count
      case .cancel, .publish, .cancelEffect, .cancelKeepingCompletion, .completing: continue
      }
      // It goes into the log and into the snapshot.
      total += 2 * (64 + byteCount)
    }
    guard total > 0 else { return true }
    let use: SpaceUse = isDeletion || isPeriodic ? .deletion : .upkeep
    return self.room.withLock { [total] room in
      // Only the room for growth is shared with the changes.
      let left = DiskRoom(forGrowth: room.forGrowth - cost, forDeletion: room.forDeletion)
      let fits: Bool = total <= left.byteCount(for: use, reserveSize: self.reserveSize)
      if fits { room = room.less(total) }
      return fits
    }
  }

  /// Whether the command has thrown, or was rejected.
  package var hasFailure: Bool {
    !self.isEmpty && self.content.withLock { $0.failure != nil || $0.rejection != nil }
  }

  /// Whether the changes of the command were undone.
  package var hasUndone: Bool { !self.isEmpty && self.content.withLock { $0.isUndone } }

  package var hasUndeclaredFailure: Bool { self.content.withLock { $0.isFailureUndeclared } }

  package var timer: (due: Timestamp, outcome: (any Sendable)?)? {
    get { self.isEmpty ? nil : self.content.withLock { $0.timer } }
    set { self.change { $0.timer = newValue } }
  }

  private var isEmpty: Bool { !self.isUsed.load(ordering: .relaxed) }

  package func add(_ action: Action) { self.change { $0.actions.append(action) } }

  package func note(fault: String) { self.change { $0.fault = $0.fault ?? fault } }

  package func note(mistake: String) { self.change { $0.mistake = $0.mistake ?? mistake } }

  package func noteUndo() { self.change { $0.isUndone = true } }

  /// The name of an encoded command.
  package func name(of command: PayloadReader) throws -> String { try self.decodeName(command) }

  /// Drops the actions of a command that has failed.
  package func discard(because error: any Error, isDeclared: Bool = true) {
    self.change {
      $0 = Content(failure: error, isFailureUndeclared: !isDeclared, isUndone: $0.isUndone)
    }
  }

  /// Drops the actions of a command that was undone because of its ``fault``.
  package func reject() { self.change { $0 = Content(rejection: $0.fault, isUndone: true) } }

  /// Removes and returns what the command has left, so that it can run again; `nil` if that is nothing.
  package func rewind() -> Content? {
    guard !self.isEmpty else { return nil }
    return self.content.withLock { content in
      let start = Content(timer: content.timer)
      return exchange(&content, with: start)
    }
  }

  /// Returns to the result of the run that was rewound.
  package func restore(_ content: Content?) { self.change { $0 = content ?? Content() } }

  /// What the operations around the running one have left; `nil` if there are none, or under the former rule.
  package func markOfOuterOperation() -> Mark? {
    guard self.depth > 1, self.undoesFailures else { return nil }
    return self.content.withLock {
      Mark(actionCount: $0.actions.count, fault: $0.fault, mistake: $0.mistake)
    }
  }

  /// Drops what was added since the mark, because an operation inside the command has failed.
  package func revert(to mark: Mark) {
    self.change { content in
      content.actions.removeSubrange(mark.actionCount...)
      content.fault = mark.fault
      content.mistake = mark.mistake
    }
  }

  private func change(_ body: (inout Content) -> Void) {
    guard !self.isRehearsing else { return }
    self.content.withLock(body)
    self.isUsed.store(true, ordering: .relaxed)
  }

  /// Ends the command.
  package func take() -> Content {
    guard !self.isEmpty else { return Content() }
    self.isUsed.store(false, ordering: .relaxed)
    return self.content.withLock { exchange(&$0, with: Content()) }
  }
}

/// A command that stands for one of several operations.
package protocol NamedCommand {
  var commandName: String { get }
}

/// The name of a command's operation, case or type, without its content.
@usableFromInline
package func commandName(of command: Any) -> String {
  if let command = command as? any NamedCommand { return command.commandName }
  guard case let mirror = Mirror(reflecting: command), mirror.displayStyle == .enum else {
    return "\(type(of: command))"
  }
  return mirror.children.first?.label ?? "\(command)"
}
