import RaftPlatform

/// The turns of other nodes that a thread runs right after the turn that woke them.
///
/// If a node sends a message to another node in the same process, its thread also runs the
/// receiver's turn, because a thread switch costs more than most turns. Events from other threads
/// wake the node's own task as usual.
final class TurnChain {
  private static let slot: pthread_key_t = {
    var key = pthread_key_t()
    let failure = pthread_key_create(&key, nil)
    precondition(failure == 0, "cannot create a thread-local key: errno \(failure)")
    return key
  }()

  @exclusivity(unchecked) private var runners: [TurnRunner] = []

  /// Whether this thread is running a turn of a chain.
  static var isOpen: Bool { pthread_getspecific(self.slot) != nil }

  /// Adds a core, whose turn this thread was admitted to run, to the chain on this thread.
  static func add(_ runner: TurnRunner) {
    guard let chain = pthread_getspecific(self.slot) else {
      preconditionFailure("a core was added to a chain of turns, but none is open on this thread")
    }
    Unmanaged<TurnChain>.fromOpaque(chain)._withUnsafeGuaranteedRef { $0.runners.append(runner) }
  }

  /// Runs a turn, and then one turn of each core that it woke.
  func run(_ turn: () -> Void) {
    // A turn never suspends, so the thread stays the same.
    pthread_setspecific(Self.slot, Unmanaged.passUnretained(self).toOpaque())
    turn()
    pthread_setspecific(Self.slot, nil)
    guard !self.runners.isEmpty else { return }
    // Taken out one by one, so that no runner is copied.
    var runners: [TurnRunner] = []
    swap(&runners, &self.runners)
    while let runner = runners.popLast() { runner.runTurnOnCaller() }
    swap(&runners, &self.runners)
  }
}
