import Raft

/// What must be true of a run's calls, given what was applied in the end.
struct NodeChecks {
  private let lines: [SimulatedMachine.Line]
  private let calls: [CallHistory.Call]
  /// Where each value stands in the lines.
  private let indices: [UInt64: Int]

  /// Looks at the commands that the cluster agreed on, and the calls.
  init(lines: [SimulatedMachine.Line], calls: [CallHistory.Call]) {
    self.lines = lines
    self.calls = calls
    self.indices = Dictionary(
      lines.enumerated().map { ($1.command.value, $0) }, uniquingKeysWith: { first, _ in first })
  }

  /// The first rule that is broken; `nil` if none is.
  func violation() -> Finding? {
    if self.indices.count != self.lines.count {
      let twice = self.lines.enumerated().first { self.indices[$1.command.value] != $0 }
      return Finding(.clientOracle, "\(twice?.element.command.description ?? "") was applied twice")
    }
    for call in self.calls {
      if let broken = self.brokenPromise(of: call) {
        return Finding(.clientOracle, "\(broken): \(call)")
      }
    }
    return self.phantom().map { Finding(.clientOracle, $0) }
      ?? self.disorder().map { Finding(.linearizability, $0) }
  }

  // MARK: Promises

  private func brokenPromise(of call: CallHistory.Call) -> String? {
    switch (call.action, call.outcome) {
    case (_, .pending):
      return "no response"
    case (.write(let commands), .written(let responses)):
      return self.lost(commands, responses)
    case (.write(let commands), .rejected):
      let applied = commands.first { self.indices[$0.value] != nil }
      return applied.map { "promised not to take effect, but \($0) did" }
    case (.write(let commands), .unknown):
      return self.torn(commands)
    default:
      return nil
    }
  }

  private func lost(
    _ commands: [SimulatedCommand], _ responses: [SimulatedMachine.Response]
  ) -> String? {
    guard commands.count == responses.count else { return "\(responses.count) responses" }
    for (command, response) in zip(commands, responses) {
      guard let index = self.indices[command.value] else { return "acknowledged and lost" }
      let line = self.lines[index]
      guard line.command == command, line.index == response.index,
        line.isEffective == response.isEffective
      else { return "acknowledged as \(response), applied as \(line)" }
      guard response.found == self.value(of: command.key, before: index) else {
        return "the register did not hold what the response \(response) says"
      }
    }
    return self.torn(commands)
  }

  /// Of several commands the first ones take effect, and nothing comes between them.
  private func torn(_ commands: [SimulatedCommand]) -> String? {
    let locations = commands.map { self.indices[$0.value] }
    for (index, next) in zip(locations, locations.dropFirst()) {
      switch (index, next) {
      case (let index?, let next?) where next != index + 1: return "something came between"
      case (nil, .some): return "a later command took effect without an earlier one"
      default: break
      }
    }
    return nil
  }

  private func value(of key: Int, before index: Int) -> UInt64 {
    self.lines[..<index].last { $0.command.key == key && $0.isEffective }?.command.value ?? 0
  }

  /// Every command that was applied was asked for; ``ApplicationModel`` checks those of timers.
  private func phantom() -> String? {
    var asked: Set<SimulatedCommand> = []
    for case .write(let commands) in self.calls.map(\.action) { asked.formUnion(commands) }
    let line = self.lines.first { !asked.contains($0.command) && !$0.command.isOfTimer }
    return line.map { "\($0.command) as entry \($0.index) was never asked for" }
  }

  // MARK: Order in time

  /// Calls that ended before others began come first in the log, or saw less of it.
  ///
  /// With the agreed order of all commands at hand this is linearizability, checked in one pass.
  private func disorder() -> String? {
    var times = self.calls.indices.map { (time: self.calls[$0].begun, call: $0) }
    for (index, call) in self.calls.enumerated() {
      if let ended = call.ended { times.append((time: ended, call: index)) }
    }
    times.sort { $0.time < $1.time }
    /// How far the calls reach that have ended.
    var floor = -1
    for time in times {
      let call = self.calls[time.call]
      guard let (first, last) = self.extent(of: call) else { continue }
      if time.time == call.begun {
        guard first >= floor else {
          return "a call had ended that reaches \(floor), then \(call) at \(first)"
        }
        if let wrong = self.wrongRead(call, last) { return wrong }
      } else if call.outcome != .unknown {
        floor = max(floor, last)
      }
    }
    return nil
  }

  /// The indexes of the first and the last command that a call made, or saw; twice the index, so
  /// that a read stands behind what it saw and before what comes next.
  private func extent(of call: CallHistory.Call) -> (Int, Int)? {
    switch (call.action, call.outcome) {
    case (.write(let commands), .written), (.write(let commands), .unknown):
      let locations = commands.compactMap { self.indices[$0.value] }
      guard let first = locations.first, let last = locations.last else { return nil }
      return (2 * first, 2 * last)
    case (.read, .read(_, let index)):
      guard let index else { return (-1, -1) }
      let position = self.lines.lastIndex { $0.index <= index } ?? -1
      return (2 * position + 1, 2 * position + 1)
    default:
      return nil
    }
  }

  private func wrongRead(_ call: CallHistory.Call, _ extent: Int) -> String? {
    guard case .read(let key) = call.action, case .read(let value, _) = call.outcome else {
      return nil
    }
    let right = self.value(of: key, before: (extent + 1) / 2)
    return value == right ? nil : "\(call) instead of \(right)"
  }
}
