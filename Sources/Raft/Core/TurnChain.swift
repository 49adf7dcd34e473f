import RaftPlatform

/// The turns of other cores that a core's turn causes on its own thread.
///
/// If a node sends something to another node of the same process, its thread runs that node's turn
/// right after its own. A change of threads would cost more than most turns. Events from other
/// threads wake the node's own task as usual.
final class TurnChain {
  private static let slot: pthread_key_t = {
    var key = pthread_key_t()
    let failure = pthread_key_create(&key, nil)
    precondition(failure == 0, "cannot create a thread-local key: errno \(failure)")
    return key
  }()

  private var runners: [TurnRunner] = []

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
    while let runner = runners.popLast() { runner.guestTurn() }
    swap(&runners, &self.runners)
  }
}
