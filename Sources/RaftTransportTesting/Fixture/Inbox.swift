internal import RaftConcurrency

/// Keeps what arrives until somebody takes it, in the order of arrival.
final class Inbox<Element: Sendable>: Sendable {
  private struct Waiter {
    let continuation: UnsafeContinuation<Element?, Never>
    var alarm: Task<Void, Never>?
  }

  private struct State {
    var elements: [Element] = []
    var waiters: [(number: UInt64, waiter: Waiter)] = []
    var nextNumber: UInt64 = 0
  }

  private let state = Guarded(State())

  /// How many elements nobody has taken.
  var count: Int { self.state.withLock { $0.elements.count } }

  func add(_ element: Element) {
    let waiter = self.state.withLock { state -> Waiter? in
      guard !state.waiters.isEmpty else {
        state.elements.append(element)
        return nil
      }
      return state.waiters.removeFirst().waiter
    }
    waiter?.alarm?.cancel()
    waiter?.continuation.resume(returning: element)
  }

  /// Takes the next element; `nil` if none comes in time.
  func next(within limit: Duration) async -> Element? {
    await withUnsafeContinuation { (continuation: UnsafeContinuation<Element?, Never>) in
      let (element, number) = self.state.withLock { state -> (Element?, UInt64) in
        state.nextNumber += 1
        guard state.elements.isEmpty else { return (state.elements.removeFirst(), 0) }
        state.waiters.append((state.nextNumber, Waiter(continuation: continuation)))
        return (nil, state.nextNumber)
      }
      if let element { return continuation.resume(returning: element) }
      self.setAlarm(after: limit, for: number)
    }
  }

  private func setAlarm(after limit: Duration, for number: UInt64) {
    let alarm = Task {
      guard (try? await ContinuousClock().sleep(for: limit)) != nil else { return }
      let late = self.state.withLock { state -> Waiter? in
        guard let index = state.waiters.firstIndex(where: { $0.number == number }) else {
          return nil
        }
        return state.waiters.remove(at: index).waiter
      }
      late?.continuation.resume(returning: nil)
    }
    let isNeeded = self.state.withLock { state in
      guard let index = state.waiters.firstIndex(where: { $0.number == number }) else {
        return false
      }
      state.waiters[index].waiter.alarm = alarm
      return true
    }
    if !isNeeded { alarm.cancel() }
  }
}
