/// A transport that wraps each connection of another one, and has the same limit or a lower one.
package struct WrappingTransport: Transport {
  package typealias Wrap = @Sendable (any PeerConnection, Member) -> any PeerConnection

  package let commandBytesMax: Int?
  private let base: any Transport
  private let wrap: Wrap

  package init(_ base: any Transport, commandBytesMax: Int? = nil, wrap: @escaping Wrap) {
    self.commandBytesMax = [base.commandBytesMax, commandBytesMax].compactMap { $0 }.min()
    self.base = base
    self.wrap = wrap
  }

  package func connection(to member: Member) -> any PeerConnection {
    self.wrap(self.base.connection(to: member), member)
  }
}
