/// A history that did not go as planned, so that its data must not become a fixture.
struct HistoryError: Error, CustomStringConvertible {
  static let laterSnapshot: HistoryError = HistoryError(
    description: "a later snapshot includes the entries that must be replayed")

  let description: String
}

/// Checks a condition until it holds, for at most a minute.
func poll(for subject: String, until condition: () async throws -> Bool) async throws {
  let deadline = ContinuousClock.now + .seconds(60)
  while try await !condition() {
    guard ContinuousClock.now < deadline else {
      throw HistoryError(description: "timeout while waiting for \(subject)")
    }
    try await ContinuousClock().sleep(for: .milliseconds(20))
  }
}
