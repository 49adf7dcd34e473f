import Raft

/// What the undo knows of a type of operation.
struct OperationTraits {
  /// Whether it can throw, or its application declares actions whose encoding can fail.
  ///
  /// Only such an operation is undone, even if a twin exists, since replicas need not agree on having one.
  let canFail: Bool
  /// Whether it can have objects, which the state and its twin must not share.
  let hasObjects: Bool
}

/// Applies the operations of a state in memory so that one which fails changes nothing.
///
/// An operation fails if it throws, or if it asks for a timer, an effect or an event that cannot be stored.
///
/// The plain way is to keep a copy of the state during each operation that can fail. But the first change of a
/// collection then copies all of it. So a large state gets a *twin*: a second state, on which each such operation is
/// tried first. Only one that succeeds there is applied to the state. After a throw, the operation runs again on a copy
/// of the state. That copy shares its storage, so any change gives it other bytes. If it has the same ones, the operation
/// has thrown before it changed anything, which costs no copy. Otherwise a copy of the state replaces the twin.
///
/// Copies of a state with objects share those objects. Its twin is made by decoding, and gets each operation after the
/// state. The two are compared after a throw, and the twin replaces a state that differs.
///
/// Invariant: between operations, a twin equals the state. So the state is the same whichever way is taken, and replicas
/// need not agree on one. An operation that is not deterministic breaks this. That is why the twin goes first where it
/// can: a later throw then leaves the state with the result that the caller of that operation was given.
final class OperationUndo<State: ReplicatedState>: CommandUndo {
  /// The second state; it is an object, since each use of an optional `State` would look up that type's metadata.
  private final class Twin {
    @exclusivity(unchecked) var state: State

    init(_ state: consuming State) { self.state = state }
  }

  /// A state with more values gets a twin.
  private static var smallValueCountMax: Int { 256 }
  /// The size of the state is examined whenever operations have run beside a copy for this long.
  private static var examinationInterval: Duration { .milliseconds(1) }
  /// An idle group drops its twin if it can get another one in this time.
  private static var cheapCopyTimeMax: Duration { .microseconds(200) }

  private let hasObjects: Bool
  /// Whether further operations follow; otherwise no twin would be used.
  private let isLasting: Bool
  @exclusivity(unchecked) private var twin: Twin?
  /// The time of the operations beside a copy since the state was last examined, and that of the last one.
  private var copyTimes: (total: Duration, last: Duration) = (.zero, .zero)
  /// The bytes of a state before the operation that is being watched.
  private let formerBytes = UnsafeMutableRawBufferPointer.allocate(
    byteCount: MemoryLayout<State>.size, alignment: 1)

  init(hasObjects: Bool, isLasting: Bool) {
    self.hasObjects = hasObjects
    self.isLasting = isLasting
  }

  deinit { self.formerBytes.deallocate() }

  func rest() {
    if !self.hasObjects, self.copyTimes.last < Self.cheapCopyTimeMax { self.twin = nil }
  }

  func refresh(from machine: Any) {
    guard self.twin != nil, let state = machine as? State else { return }
    if let digest = state.digest, digest == self.twin?.state.digest { return }
    self.twin = nil
    // Decoding takes long, and the next operation might run in the core's turn.
    if self.hasObjects { self.decodeTwin(from: state) }
  }

  /// Why an operation that has returned is undone: one of its actions was dropped.
  ///
  /// An operation inside another one leaves that to the outer one.
  func reasonToReject(in step: Step<State>) -> String? {
    self.isLasting ? step.context.actions?.fault : nil
  }

  /// Applies an operation, and leaves the state as it was if the operation fails.
  func apply<Operation: ReplicatedOperation<State>>(
    _ operation: Operation, with traits: OperationTraits, to state: inout State,
    in step: Step<State>
  ) throws(Operation.Failure) -> Operation.Response {
    if self.hasObjects, traits.canFail, self.twin == nil { self.decodeTwin(from: state) }
    guard let twin = self.twin else {
      guard traits.canFail else { return try operation.apply(to: &state, in: step) }
      return try self.applyBesideCopy(operation, to: &state, in: step)
    }
    guard traits.canFail, !self.hasObjects else {
      return try self.applyBeforeTwin(operation, with: traits, to: &state, in: step)
    }
    return try self.apply(operation, to: &state, afterTrialOn: twin, in: step)
  }

  /// Tries an operation on the twin, and applies it to the state if it succeeds there.
  private func apply<Operation: ReplicatedOperation<State>>(
    _ operation: Operation, to state: inout State, afterTrialOn twin: Twin, in step: Step<State>
  ) throws(Operation.Failure) -> Operation.Response {
    let trialResponse: Operation.Response
    do {
      trialResponse = try operation.apply(to: &twin.state, in: step)
    } catch {
      switch self.rehearse(operation, onCopyOf: state, in: step) {
      case .throwsAtOnce: break
      case .throwsAfterChange:
        twin.state = state
        step.context.actions?.noteUndo()
      case .succeeds:
        // Some operation was not deterministic, and the state decides.
        self.twin = nil
        _ = step.context.actions?.rewind()
        return try self.applyBesideCopy(operation, to: &state, in: step)
      }
      throw error
    }
    guard self.reasonToReject(in: step) == nil else {
      self.twin = nil
      return trialResponse
    }
    let trialContent: ActionBuffer.Content? = step.context.actions?.rewind()
    do {
      let response: Operation.Response = try operation.apply(to: &state, in: step)
      if self.reasonToReject(in: step) == nil { return response }
    } catch {}
    // Some operation was not deterministic, and only the twin is known to be whole.
    state = twin.state
    self.twin = nil
    step.context.actions?.restore(trialContent)
    return trialResponse
  }

  /// Applies an operation that cannot fail, or whose twin was decoded and so must not decide about it.
  @inline(never)
  private func applyBeforeTwin<Operation: ReplicatedOperation<State>>(
    _ operation: Operation, with traits: OperationTraits, to state: inout State,
    in step: Step<State>
  ) throws(Operation.Failure) -> Operation.Response {
    let second: Operation? =
      traits.hasObjects && self.hasObjects ? Self.decodedCopy(of: operation) : operation
    let response: Operation.Response
    do {
      response = try operation.apply(to: &state, in: step)
    } catch {
      if let twin = self.twin, Self.canonicalBytes(of: state) != Self.canonicalBytes(of: twin.state)
      {
        state = twin.state
        self.twin = nil
        step.context.actions?.noteUndo()
      }
      throw error
    }
    if traits.canFail, self.reasonToReject(in: step) != nil, let twin = self.twin.take() {
      state = twin.state
    } else {
      self.follow(second, in: step)
    }
    return response
  }

  @inline(never)
  private func applyBesideCopy<Operation: ReplicatedOperation<State>>(
    _ operation: Operation, to state: inout State, in step: Step<State>
  ) throws(Operation.Failure) -> Operation.Response {
    let start: Instant = SystemClock().now()
    let before: State = state
    let response: Operation.Response
    do {
      response = try self.watching(&state) { (state) throws(Operation.Failure) in
        try operation.apply(to: &state, in: step)
      } ifChangedByFailure: {
        step.context.actions?.noteUndo()
      }
    } catch {
      state = before
      throw error
    }
    guard self.reasonToReject(in: step) == nil else {
      state = before
      return response
    }
    self.copyTimes.last = SystemClock().now() - start
    self.copyTimes.total += self.copyTimes.last
    guard self.isLasting, self.copyTimes.total >= Self.examinationInterval else { return response }
    self.copyTimes.total = .zero
    guard !self.hasObjects, state.hasMoreValues(than: Self.smallValueCountMax) else {
      return response
    }
    // The operation has just separated the copy from the state, so that becomes the twin.
    self.twin = Twin(consume before)
    self.follow(operation, in: step)
    return response
  }

  /// Applies an operation to the twin, after it has succeeded on the state.
  private func follow<Operation: ReplicatedOperation<State>>(
    _ operation: Operation?, in step: Step<State>
  ) {
    guard self.isLasting, let operation, let twin = self.twin else {
      self.twin = nil
      return
    }
    step.context.actions?.isRehearsing = true
    defer { step.context.actions?.isRehearsing = false }
    // An operation that fails only here is not deterministic, and the twin is given up.
    do { _ = try operation.apply(to: &twin.state, in: step) } catch { self.twin = nil }
  }

  /// How an operation ends on the state, after it has thrown on the twin.
  private enum Rehearsal { case throwsAtOnce, throwsAfterChange, succeeds }

  private func rehearse<Operation: ReplicatedOperation<State>>(
    _ operation: Operation, onCopyOf state: State, in step: Step<State>
  ) -> Rehearsal {
    step.context.actions?.isRehearsing = true
    defer { step.context.actions?.isRehearsing = false }
    var copy: State = state
    // After a dropped action, an inner operation has another result in a rehearsal.
    var isChanged: Bool = step.context.actions?.fault != nil
    do {
      _ = try self.watching(&copy) { (copy) throws(Operation.Failure) in
        try operation.apply(to: &copy, in: step)
      } ifChangedByFailure: {
        isChanged = true
      }
      return .succeeds
    } catch {
      return isChanged ? .throwsAfterChange : .throwsAtOnce
    }
  }

  /// Runs a body on a state that shares its storage with a copy, and reports if it throws after a change.
  private func watching<Response, Failure: Error>(
    _ state: inout State, _ body: (inout State) throws(Failure) -> Response,
    ifChangedByFailure: () -> Void
  ) throws(Failure) -> Response {
    let before: UnsafeMutableRawBufferPointer = self.formerBytes
    withUnsafeMutableBytes(of: &state) { before.copyMemory(from: UnsafeRawBufferPointer($0)) }
    do {
      return try body(&state)
    } catch {
      if !withUnsafeMutableBytes(of: &state, { $0.elementsEqual(before) }) { ifChangedByFailure() }
      throw error
    }
  }

  @inline(never)
  private func decodeTwin(from state: State) {
    self.twin = Self.decodedCopy(of: state).map { Twin($0) }
  }

  private static func canonicalBytes(of value: some Encodable) -> [UInt8] {
    var writer = PayloadWriter()
    writer.isCanonical = true
    writer.defersReadBack = true
    writer.encode(value)
    return writer.bytes
  }

  /// A copy that shares no object with the value; `nil` if the value cannot be encoded.
  private static func decodedCopy<Value: Codable>(of value: Value) -> Value? {
    var reader = PayloadReader(Self.canonicalBytes(of: value))
    return try? reader.decode(Value.self)
  }
}
