internal import Raft
internal import RaftConcurrency
internal import RaftSockets

/// Checks a node's certificates every second, since its connections can last for months.
final class CertificateWatch: Sendable {
  private let provider: any SecurityProvider
  private let key: Int
  private let isOver = Guarded(false)

  /// Reports the present faults, and runs until ``end()`` or the end of the loop.
  init(_ security: ConnectionSecurity, for server: SecuredServer, on loop: EventLoop) {
    self.provider = security.provider
    self.key = security.provider.enroll(server)
    loop.post { self.repeatCheck(on: loop) }
  }

  deinit {
    self.end()
  }

  func end() {
    self.isOver.withLock { $0 = true }
    self.provider.withdraw(self.key)
  }

  private func repeatCheck(on loop: EventLoop) {
    guard !self.isOver.withLock({ $0 }) else { return }
    self.provider.refresh()
    _ = loop.schedule(after: .seconds(1)) { self.repeatCheck(on: loop) }
  }
}

extension SecuredServer {
  init<Machine>(_ node: RaftNode<Machine>, report: @escaping @Sendable (Event) -> Void) {
    self.init(
      id: node.id.rawValue,
      members: {
        let metrics = node.metrics
        return [metrics.effectiveMembership, metrics.committedMembership]
          .flatMap { $0.membership?.members ?? [] }.map(\.address)
      }, report: report)
  }
}
