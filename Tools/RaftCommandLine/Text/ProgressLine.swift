import RaftConcurrency

/// Shows the progress of a long task: on a terminal in one line that is rewritten, else in a new
/// line from time to time.
package final class ProgressLine: Sendable {
  private struct State {
    var shown: ContinuousClock.Instant?
    var isOpen = false
  }

  private let isTerminal: Bool
  private let interval: Duration
  private let output: @Sendable (String) -> Void
  private let state = Guarded(State())

  /// Creates a line on standard error, or wherever `output` writes it.
  ///
  /// - Parameters:
  ///   - isTerminal: Whether the line can be rewritten.
  ///   - interval: The time between two lines if it cannot.
  ///   - output: Writes the text.
  package init(
    isTerminal: Bool = Output.isTerminal, interval: Duration = .seconds(2),
    output: @escaping @Sendable (String) -> Void = { Output.writeError($0) }
  ) {
    self.isTerminal = isTerminal
    self.interval = isTerminal ? .milliseconds(100) : interval
    self.output = output
  }

  /// Shows the text, unless another one was shown within the interval.
  package func show(_ text: @autoclosure () -> String) {
    self.state.withLock { state in
      let now = ContinuousClock.now
      if let shown = state.shown, shown.duration(to: now) < self.interval { return }
      // Without a terminal, a task that ends within the first interval needs no line.
      defer { state.shown = now }
      guard self.isTerminal || state.shown != nil else { return }
      self.output(self.isTerminal ? "\r\u{1B}[K" + text() : text() + "\n")
      state.isOpen = self.isTerminal
    }
  }

  /// Removes the line from the terminal.
  package func clear() {
    self.state.withLock { state in
      if state.isOpen { self.output("\r\u{1B}[K") }
      state.isOpen = false
    }
  }
}
