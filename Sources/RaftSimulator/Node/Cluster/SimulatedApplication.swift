import Raft
import RaftCluster

/// Events and side effects are numbers, each of which only one command uses.
extension SimulatedMachine: RaftApplication {
  typealias Event = UInt64
  typealias Effect = UInt64

  /// Sets the timers of a command, publishes its events and asks for its side effects.
  func act(on command: SimulatedCommand, in context: ApplyContext) {
    guard let model = self.server.world.application else { return }
    let step = Step<SimulatedMachine>(context)
    for action in model.actions(of: command, at: context.timestamp) {
      switch action {
      case .schedule(let command, let due, let id): step.schedule(command, at: due, id: id)
      case .cancel(let id): step.cancelTimer(id)
      case .publish(let event): step.publish(event)
      case .perform(let effect): step.perform(effect)
      }
    }
  }
}

extension SimulatedCommand {
  /// Whether a timer applies it; the high half of its value then tells it from its ancestors.
  var isOfTimer: Bool { self.value >> 32 != 0 }
}

extension Scenario {
  /// Whether commands set timers, publish events and ask for side effects.
  var hasApplication: Bool { self.kind.formsCluster && self.seed % 5 == 3 }
}

/// What the committed commands have asked for, against which timers, side effects and events are
/// checked.
final class ApplicationModel {
  enum Action {
    case schedule(SimulatedCommand, at: Timestamp, id: String?)
    case cancel(id: String)
    case publish(UInt64)
    case perform(UInt64)
  }

  private struct Timer {
    let value: UInt64
    let due: Timestamp
    let id: String?
  }

  private unowned let world: NodeWorld
  /// No server has lower limits.
  let limits: ApplicationLimits
  /// The pending timers, in the order in which they were set.
  private var timers: [Timer] = []
  /// Why a timer is no longer pending.
  private var endings: [UInt64: String] = [:]
  /// Each side effect, with the ID of its first attempt.
  private var effects: [UInt64: String?] = [:]
  private var effectsByID: [String: UInt64] = [:]
  private var unperformed: Set<UInt64> = []
  /// How often the handlers were made to fail or hang for each side effect.
  var failures: [UInt64: Int] = [:]
  private(set) var events: [UInt64] = []
  /// The position that was first given out after each number of events.
  private var positions: [Int: EventPosition] = [0: .start]

  init(_ world: NodeWorld) {
    self.world = world
    var limits = ApplicationLimits()
    if world.happens(600) { limits.eventBytesMax = world.draw(1...2000) }
    if world.happens(300) { limits.effectCountMax = world.draw(3...20) }
    self.limits = limits
  }

  /// What a command asks for, which depends only on the seed, its value and its time.
  func actions(of command: SimulatedCommand, at now: Timestamp) -> [Action] {
    // Timers set further timers, for three generations.
    guard command.value >> 38 == 0 else { return [] }
    var random = Random(seed: self.world.scenario.seed &* 0x9E37_79B9_7F4A_7C15 ^ command.value)
    return (1...3).compactMap { (slot: UInt64) in
      let (number, id) = (command.value << 2 | slot, "timer \(random.below(6))")
      switch random.below(20) {
      case 0..<3:
        let timer = SimulatedCommand(
          value: ((command.value >> 32) << 2 | slot) << 32 | command.value & 0xffff_ffff,
          key: command.key, expected: nil)
        // Some are due already.
        let delay = random.draw(-5 * milliseconds...random.pick([20, 300, 3000]) * milliseconds)
        let due = Timestamp(nanoseconds: UInt64(Int64(now.nanoseconds) + delay))
        return .schedule(timer, at: due, id: random.happens(perMille: 700) ? id : nil)
      case 3: return .cancel(id: id)
      case 4..<9: return .publish(number)
      case 9..<11: return .perform(number)
      default: return nil
      }
    }
  }

  /// Notes a command that a machine is the first to apply.
  func noteCommitted(_ command: SimulatedCommand, at now: Timestamp) {
    if command.isOfTimer { self.noteFired(command.value, at: now) }
    for action in self.actions(of: command, at: now) {
      switch action {
      case .schedule(let command, let due, let id):
        if let id { self.withdraw(id, "was replaced") }
        self.timers.append(Timer(value: command.value, due: due, id: id))
      case .cancel(let id): self.withdraw(id, "was cancelled")
      case .publish(let event): self.events.append(event)
      case .perform(let effect):
        self.effects[effect] = .some(nil)
        self.unperformed.insert(effect)
      }
    }
  }

  /// What must still happen; `nil` if all timers have fired and all side effects are performed.
  var outstanding: String? {
    self.timers.first.map { "timer \($0.value), which is due at \($0.due)," }
      ?? self.unperformed.min().map { "side effect \($0)" }
  }

  private func require(_ isMet: Bool, _ otherwise: @autoclosure () -> String) {
    if !isMet { self.world.fail(.invariant, otherwise()) }
  }

  // MARK: Timers

  private func withdraw(_ id: String, _ reason: String) {
    guard let index = self.timers.firstIndex(where: { $0.id == id }) else { return }
    self.endings[self.timers.remove(at: index).value] = reason
    self.world.coverage.timersWithdrawn += 1
  }

  private func noteFired(_ value: UInt64, at now: Timestamp) {
    guard let index = self.timers.firstIndex(where: { $0.value == value }) else {
      return self.require(
        false, "timer \(value) fires, but \(self.endings[value] ?? "was not set")")
    }
    let timer = self.timers.remove(at: index)
    self.endings[value] = "has fired before"
    self.world.coverage.timersFired += 1
    self.require(timer.due <= now, "timer \(value) fires at \(now), but is due at \(timer.due)")
    // One that was set later may have come after the leader's decision.
    guard let passed = self.timers[..<index].first(where: { $0.due <= timer.due }) else { return }
    self.require(false, "timer \(value) fires before timer \(passed.value), which is due first")
  }

  // MARK: Side effects

  /// Notes that a handler is called.
  func noteAttempt(of effect: UInt64, id: String) {
    guard let known = self.effects.updateValue(id, forKey: effect) else {
      return self.require(false, "side effect \(effect) is performed, but is not committed")
    }
    self.require(known ?? id == id, "side effect \(effect) has the IDs \(known ?? "") and \(id)")
    let owner = self.effectsByID.updateValue(effect, forKey: id) ?? effect
    self.require(owner == effect, "side effects \(owner) and \(effect) have the ID \(id)")
  }

  func notePerformed(_ effect: UInt64) {
    guard self.unperformed.remove(effect) != nil else {
      self.world.coverage.sideEffectsRepeated += 1
      return
    }
    self.world.coverage.sideEffectsPerformed += 1
  }

  // MARK: Events

  /// Checks what a subscriber gets after this many events.
  func noteDelivered(_ event: UInt64, at position: EventPosition, after count: Int) {
    let expected = self.events.dropFirst(count).first
    self.require(
      event == expected,
      "after \(count) events, a subscriber gets \(event), not \(expected.map { "\($0)" } ?? "none")"
    )
    self.note(position, after: count + 1)
    self.world.coverage.eventsDelivered += 1
  }

  /// Checks that all servers give out the same position after this many events.
  func note(_ position: EventPosition, after count: Int) {
    let known = self.positions.updateValue(position, forKey: count) ?? position
    self.require(known == position, "event \(count) has the positions \(known) and \(position)")
  }

  /// Checks that the events after the first `count` are more than a server must keep.
  func noteLost(after count: Int, _ error: ClusterError) {
    var writer = PayloadWriter()
    for event in self.events.dropFirst(count) { writer.encode(event) }
    // Each takes 64 bytes beside its own.
    let bytes = writer.bytes.count + 64 * (self.events.count - count)
    self.require(
      bytes > self.limits.eventBytesMax,
      "only \(bytes) bytes follow event \(count), but a subscriber is told: \(error)")
    self.world.coverage.eventGaps += 1
  }
}
