import Raft
import RaftConcurrency

/// Keeps the first thing that the application has done wrong since its replica has started.
final class ApplicationMistakes: Sendable {
  private typealias Check = @Sendable ([UInt8]) throws -> Void

  /// Throw unless this build can decode an event, or an effect.
  private let checks: (event: Check, effect: Check)
  private let buffer: ActionBuffer
  private let log: @Sendable (NodeLogger.Level, String, [String: Any]) -> Void
  private let state = Guarded((first: String?.none, hasUndecodable: false))

  init<Application: RaftApplication>(
    _: Application.Type, _ buffer: ActionBuffer,
    log: @escaping @Sendable (NodeLogger.Level, String, [String: Any]) -> Void
  ) {
    (self.buffer, self.log) = (buffer, log)
    self.checks = (
      { _ = try $0.decoded(as: Application.Event.self) },
      { _ = try $0.decoded(as: Application.Effect.self) }
    )
  }

  var first: String? { self.state.withLock { $0.first } }

  /// Returns whether it is the first one.
  @discardableResult
  func note(_ text: String) -> Bool {
    self.state.withLock { state in
      defer { state.first = state.first ?? text }
      return state.first == nil
    }
  }

  /// Says now what this build would find only when it is due.
  func reportUndecodable(_ actions: some Sequence<Action>) {
    var (count, first) = (0, String?.none)
    for action in actions {
      do {
        switch action {
        case .schedule(let command, _, _), .recur(let command, _, _, _, _):
          _ = try self.buffer.name(of: PayloadReader(command))
        case .publish(let bytes): try self.checks.event(bytes)
        case .perform(let bytes): try self.checks.effect(bytes)
        case .request(let bytes, let options):
          try self.checks.effect(bytes)
          _ = try options.completion.map { try self.buffer.name(of: PayloadReader($0)) }
        case .cancel, .cancelEffect, .cancelKeepingCompletion, .completing: break
        }
      } catch {
        (count, first) = (count + 1, first ?? "\("\(error)".prefix(300))")
      }
    }
    guard let first, !self.state.withLock({ exchange(&$0.hasUndecodable, with: true) })
    else { return }
    let text = "this build cannot decode pending timers, effects or events"
    self.log(.error, text, ["count": count, "first": first])
    self.state.withLock { $0.first = "\(text): \(first)" }
  }
}
