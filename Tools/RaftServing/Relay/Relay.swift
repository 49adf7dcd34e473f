package import RaftCommandLine
import RaftConcurrency
import RaftPlatform

/// Passes bytes between loopback ports, on a thread of its own; it can delay and hold them.
///
/// It works above TCP: a connection opens at once, and there is no loss or slow start. A sender has
/// to wait when its direction is held, or has ``LinkDelay/capacity`` bytes under way.
package final class Relay: Sendable {
  private struct Listener {
    let way: DirectedLink
    let descriptor: Int32
    let port: UInt16
  }

  private struct State {
    var listeners: [Listener] = []
    /// The two directions of a connection are neighbors.
    var flows: [RelayFlow] = []
    var held: Set<DirectedLink> = []
    var isStopping = false
    var buffer = [UInt8](repeating: 0, count: 256 << 10)
  }

  private let delay: LinkDelay
  private let queue: raft_queue
  private let state = Guarded(State())

  /// Starts the thread, which runs until ``stop()``.
  package init(delay: LinkDelay = .zero) throws(Failure) {
    var queue = raft_queue()
    let result = raft_open_queue(&queue)
    let reason = errno
    (self.delay, self.queue) = (delay, queue)
    guard result == 0 else {
      throw Failure(.failed, "no relay: \(systemMessage(reason))")
    }
    try startThread { self.run() }
  }

  deinit {
    raft_close_queue(self.queue)
  }

  /// Listens for connections that go from one server to another's port; returns its own port.
  package func listen(for way: DirectedLink, to port: UInt16) throws(Failure) -> UInt16 {
    let socket = try LocalSocket.listening()
    self.state.withLock {
      $0.listeners.append(Listener(way: way, descriptor: socket.descriptor, port: port))
      self.watch(socket.descriptor, for: UInt32(POLLIN), insteadOf: 0)
    }
    return socket.port
  }

  /// Holds back what is sent on these ways, and on no others.
  package func hold(_ ways: Set<DirectedLink>) {
    self.state.withLock { $0.held = ways }
    raft_wake(self.queue)
  }

  /// Stops listening for these ways.
  package func stopListening(where isConcerned: (DirectedLink) -> Bool) {
    self.state.withLock { state in
      for listener in state.listeners where isConcerned(listener.way) {
        self.release(listener.descriptor)
      }
      state.listeners.removeAll { isConcerned($0.way) }
    }
  }

  /// Ends all connections and the thread.
  package func stop() {
    self.stopListening { _ in true }
    self.state.withLock { $0.isStopping = true }
    raft_wake(self.queue)
  }

  // MARK: The thread

  private func run() {
    var events = [raft_event](repeating: raft_event(), count: 64)
    var due: UInt64?
    while !self.state.withLock({ $0.isStopping }) {
      if let due { self.wait(until: due) }
      let count = raft_wait(self.queue, &events, Int32(events.count), due == nil ? -1 : 0)
      let ready = (0..<Int(max(count, 0))).map {
        Int32(truncatingIfNeeded: raft_event_name(&events[$0]))
      }
      due = self.state.withLock { self.serve(ready, &$0) }
    }
    self.state.withLock { state in
      for flow in state.flows { self.release(flow.source) }
      state.flows = []
    }
  }

  /// Waits for an event or the deadline; the queue's own timeout has only whole milliseconds.
  private func wait(until deadline: UInt64) {
    let now = raft_monotonic_time()
    guard deadline > now else { return }
    // A long wait ends less punctually than a short one, so it leaves a rest for the next turn.
    let span = Int(deadline - now) - (deadline - now > 1_000_000 ? 400_000 : 0)
    guard self.queue.descriptor < FD_SETSIZE else {
      // A set cannot hold this descriptor, so the caller spins for the last part of a millisecond.
      var watched = pollfd(fd: self.queue.descriptor, events: Int16(POLLIN), revents: 0)
      poll(&watched, 1, Int32(clamping: span / 1_000_000))
      return
    }
    var timeout: timespec = raft_timespec(UInt64(span))
    var set = fd_set()
    // FD_SET, which Swift cannot call, for little-endian processors.
    let descriptor = Int(self.queue.descriptor)
    withUnsafeMutableBytes(of: &set) { $0[descriptor / 8] = 1 << (descriptor % 8) }
    pselect(self.queue.descriptor + 1, &set, nil, nil, &timeout, nil)
  }

  /// Does all that needs no waiting; returns when the next bytes are due.
  private func serve(_ ready: [Int32], _ state: inout State) -> UInt64? {
    for listener in state.listeners where ready.contains(listener.descriptor) {
      self.accept(at: listener, into: &state.flows)
    }
    for index in state.flows.indices where !state.held.contains(state.flows[index].way) {
      if ready.contains(state.flows[index].source) {
        state.flows[index].receive(through: &state.buffer, at: raft_monotonic_time())
      }
      if ready.contains(state.flows[index].target) { state.flows[index].isBlocked = false }
      state.flows[index].deliver(at: raft_monotonic_time())
    }
    for index in stride(from: state.flows.count - 2, through: 0, by: -2)
    where state.flows[index].isDone && state.flows[index + 1].isDone {
      for flow in state.flows[index...index + 1] { self.release(flow.source) }
      state.flows.removeSubrange(index...index + 1)
    }
    var due: UInt64?
    for index in state.flows.indices {
      let (flow, opposite) = (state.flows[index], state.flows[index ^ 1])
      var interest: UInt32 = 0
      if !state.held.contains(flow.way) {
        if flow.wantsInput { interest |= UInt32(POLLIN) }
        if let next = flow.nextDue { due = min(next, due ?? next) }
      }
      if opposite.isBlocked, !state.held.contains(opposite.way) { interest |= UInt32(POLLOUT) }
      self.watch(flow.source, for: interest, insteadOf: flow.interest)
      state.flows[index].interest = interest
    }
    return due
  }

  private func accept(at listener: Listener, into flows: inout [RelayFlow]) {
    while let caller = LocalSocket.accepted(by: listener.descriptor) {
      guard let server = LocalSocket.connecting(to: listener.port) else {
        close(caller)
        continue
      }
      let back = DirectedLink(from: listener.way.to, to: listener.way.from)
      flows.append(RelayFlow(listener.way, from: caller, to: server, delay: self.delay))
      flows.append(RelayFlow(back, from: server, to: caller, delay: self.delay))
    }
  }

  /// A socket without interest leaves the queue, which would report its end again and again.
  private func watch(_ descriptor: Int32, for interest: UInt32, insteadOf earlier: UInt32) {
    guard interest != earlier else { return }
    if interest == 0 {
      raft_end_watch(self.queue, descriptor)
    } else if earlier == 0 {
      raft_watch(self.queue, descriptor, interest, UInt64(descriptor))
    } else {
      raft_change_watch(self.queue, descriptor, interest, UInt64(descriptor))
    }
  }

  private func release(_ descriptor: Int32) {
    raft_end_watch(self.queue, descriptor)
    close(descriptor)
  }
}
