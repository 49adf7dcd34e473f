#if DEBUG
import RaftConcurrency
import RaftPlatform
#endif

/// Records who has a node's machine, so that the state which goes with it can check its callers.
///
/// That is one task or thread at a time: the worker during a job, the core or a reader while the worker
/// waits, or the work under a ``MachineLoan``. Release builds record and check nothing.
package struct MachineHolder: Sendable {
  #if DEBUG
  private enum Caller: Equatable {
    case task(Int)
    case thread(Int)

    static var current: Caller {
      withUnsafeCurrentTask { $0.map { .task($0.hashValue) } } ?? .thread(pthread_self().hashValue)
    }
  }

  private struct State {
    /// Until the worker takes jobs, only the node's start can reach the machine.
    var isStarting = true
    var owner: Caller?
    var borrower: Caller?
  }

  private let state = Guarded(State())
  #endif

  package init() {}

  /// Traps unless the caller has the machine.
  @inline(__always)
  package func check() {
    #if DEBUG
    let (state, caller) = (self.state.withLock { $0 }, Caller.current)
    precondition(
      state.isStarting || state.borrower ?? state.owner == caller, "the caller lacks the machine")
    #endif
  }

  func endStart() {
    #if DEBUG
    self.state.withLock { $0.isStarting = false }
    #endif
  }

  func take() {
    #if DEBUG
    let former = self.state.withLock { exchange(&$0.owner, with: .current) }
    precondition(former == nil, "two callers have the machine")
    #endif
  }

  func release() {
    #if DEBUG
    self.state.withLock { $0.owner = nil }
    #endif
  }

  func beginLoan() {
    #if DEBUG
    self.state.withLock { $0.borrower = .current }
    #endif
  }

  func endLoan() {
    #if DEBUG
    self.state.withLock { $0.borrower = nil }
    #endif
  }
}
