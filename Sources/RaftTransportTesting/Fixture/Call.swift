internal import Raft
internal import RaftStoreTesting

/// A call of a connection, which may never end.
///
/// It runs in a task of its own, so that a case can report a call that hangs.
final class Call<Response: Sendable>: Sendable {
  private let results = Inbox<Result<Response, TransportError>>()
  private let timeout: Duration
  private let task: Task<Void, Never>
  /// The message, with an article.
  let name: String

  init(
    _ name: String, waitingAtMost timeout: Duration,
    _ body: @escaping @Sendable () async throws(TransportError) -> Response
  ) {
    self.name = name
    self.timeout = timeout
    let results = self.results
    self.task = Task {
      do throws(TransportError) {
        results.add(.success(try await body()))
      } catch {
        results.add(.failure(error))
      }
    }
  }

  func cancel() { self.task.cancel() }

  /// Whether the call has ended, and its result was not taken.
  var hasEnded: Bool { self.results.count > 0 }

  /// Waits for the end of the call; throws a deviation if it does not end.
  func result() async throws -> Result<Response, TransportError> {
    guard let result = await self.results.next(within: self.timeout) else {
      throw ExpectationFailure(expected: "the end of \(self.name)", found: "it goes on and on")
    }
    return result
  }

  /// How the call ended, in words.
  func outcome() async throws -> String {
    switch try await self.result() {
    case .success(let response): "response \(response)"
    case .failure(let error): "the error \"\(error)\""
    }
  }

  /// Waits for the response; throws a deviation if there is none.
  func response() async throws -> Response {
    switch try await self.result() {
    case .success(let response): return response
    case .failure(let error):
      throw ExpectationFailure(expected: "a response to \(self.name)", error: error)
    }
  }

  /// Waits for the error; throws a deviation if the call succeeds.
  func failure(because reason: String) async throws -> TransportError {
    switch try await self.result() {
    case .success(let response):
      throw ExpectationFailure(
        expected: "an error of \(self.name), because \(reason)", found: "response \(response)")
    case .failure(let error): return error
    }
  }
}
