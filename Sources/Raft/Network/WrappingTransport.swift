/// A transport that wraps each connection of another one, and has the same limits.
package struct WrappingTransport: Transport {
  package typealias Wrap = @Sendable (any PeerConnection, Member) -> any PeerConnection

  private let base: any Transport
  private let wrap: Wrap

  package init(_ base: any Transport, wrap: @escaping Wrap) {
    self.base = base
    self.wrap = wrap
  }

  package var commandBytesMax: Int? { self.base.commandBytesMax }

  package func connection(to member: Member) -> any PeerConnection {
    self.wrap(self.base.connection(to: member), member)
  }
}
