import Raft
import RaftCollections

// Decides which timers may fire.
extension TimerTask {
  /// Whether the disks of the leader and of a majority have space for more data.
  var hasDiskRoom: Bool { self.runner.node.room.forGrowth > 0 }

  /// Returns whether a timer may use the disk reserve, when every replica runs its command.
  ///
  /// Its command must free space. A recurring timer fires without end and may find nothing to
  /// delete, so it gets only the part of the reserve for upkeep, and leaves the rest to other
  /// deletions.
  func mayUseReserve(_ timer: ApplicationState.Timer, _ command: Machine.Command) -> Bool {
    let node: RaftNode<Machine> = self.runner.node
    guard Machine.freesSpace(command) else { return false }
    return timer.interval == nil
      || node.room.byteCount(for: .upkeep, reserveSize: node.disk.reserveSize) > 0
  }

  /// Returns the timers in due order, except those that are held or wait for the backlog of
  /// effects.
  ///
  /// - Parameter room: How many more side effects fit into the backlog.
  func candidates(in state: ApplicationState, room: Int)
    -> some Sequence<(key: Stamp, value: ApplicationState.Timer)>
  {
    let held: Set<Stamp> = self.held.stamps
    let last: Stamp? = room > 0 ? nil : self.waiting?.last
    let start: Stamp = self.held.searchStart(in: state)
    return state.timers.elements(from: max(start, last ?? start)).lazy
      .filter { !held.contains($0.key) && $0.key != last }
  }

  /// Returns the first candidate, and tells the ``TimerDelay`` which timer should fire next.
  mutating func nextTimer(at time: Timestamp, room: Int) -> Stamp? {
    func first(in state: ApplicationState, room: Int) -> Stamp? {
      self.candidates(in: state, room: room).first { _ in true }?.key
    }
    // The oldest timer that is not held differs from the next one if it waits for the backlog of
    // effects.
    let (oldest, next, lastNumber, unconfirmed): (Stamp?, Stamp?, UInt64, Timestamp?) =
      self.application.read { state in
        let oldest: Stamp? = first(in: state, room: 1)
        let next: Stamp? = room > 0 ? oldest : first(in: state, room: room)
        return (oldest, next, state.lastNumber, state.unconfirmed.causes.first?.time)
      }
    // A completion, or the next run of a recurring timer, is added without a new sequence number,
    // and so does not invalidate the cached search start. Neither can be due before this stamp.
    let settled = Stamp(time: min(self.settled, unconfirmed ?? self.settled), number: 0)
    self.held.noteHeld(before: min(oldest ?? settled, settled), lastNumber: lastNumber)
    let delay: TimerDelay = self.application.timerDelay
    delay.noteNext(oldest, at: time, on: self.clock)
    if oldest != next {
      delay.obstacle = "the backlog of effects is full, and it asks for more; see 'raftctl effects'"
    }
    return next
  }

  /// Returns the due timers that have repeatedly crashed this server, by the names of their
  /// commands.
  ///
  /// Other timers with such a command would probably crash it too, so they are held back as well.
  func fatalTimers() -> [String: Stamp] {
    guard let marker = self.runner.forwarding.applier.marker, marker.holdsCommands else {
      return [:]
    }
    var fatal: [String: Stamp] = [:]
    let now = self.runner.forwarding.now
    let buffer = self.application.buffer
    for (due, timer) in self.application.read(\.timers).lazy.prefix(while: { $0.key.time <= now }) {
      guard let name = try? buffer.name(of: PayloadReader(timer.command)) else { continue }
      if marker.holds(command: due.number, named: name) { fatal[name] = due }
    }
    return fatal
  }

  /// Decodes the command of a timer.
  ///
  /// - Parameter fatal: The result of ``fatalTimers()``.
  /// - Throws: If the timer must not enter the log, because its command cannot be decoded or may
  ///   crash the server.
  func command(of timer: ApplicationState.Timer, fatal: [String: Stamp])
    throws(ClusterError) -> Machine.Command
  {
    let command: Machine.Command
    do {
      // Decode before appending, because every replica would pause at an entry that it cannot
      // decode.
      command = try Machine.decode(
        PayloadReader(timer.command).rejectingUnknownFields(of: Machine.self))
    } catch {
      throw ClusterError(.unsupported, "its command cannot be decoded: \("\(error)".prefix(300))")
    }
    guard !fatal.isEmpty, case let name = commandName(of: command), let first = fatal[name] else {
      return command
    }
    let group: String = self.application.name.map { " --group \($0)" } ?? ""
    throw ClusterError(
      .invalid,
      "the timer \(first.text) has ended this server repeatedly, so all timers of the operation '\(name)' wait: "
        + "restart the server with a build that handles it, or remove only that timer with "
        + "'raftctl skip \(first.text) ADDR\(group)'")
  }
}
