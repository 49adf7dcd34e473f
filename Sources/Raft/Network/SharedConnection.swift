package import RaftConcurrency

/// The connection to a server that all groups of a host use together.
package protocol SharedConnection: AppendStreaming {
  /// Sends a service call to the group that the contact names.
  func call(_ name: String, _ body: [UInt8], contact: Contact, within limit: Duration)
    async throws(TransportError) -> [UInt8]

  /// Sends a snapshot, and may give up when `closing` is kept.
  func installSnapshot(
    _ request: SnapshotRequest, within limit: Duration, until closing: Promise<Void>
  ) async throws(TransportError) -> SnapshotResponse
}

/// A transport with connections that are made for sharing.
package protocol SharingTransport: ServerTransport {
  /// Returns `nil` if the address is not valid.
  func sharedConnection(to member: Member) -> (any SharedConnection)?
}

/// A service call for a group, in the name of an ordinary one: `group/GROUP/SENDER/NAME`.
struct GroupCall {
  private static let prefix = "group/"

  let group: UInt64
  let sender: NodeID
  let name: String

  var text: String { "\(Self.prefix)\(self.group)/\(self.sender.rawValue)/\(self.name)" }
}

extension GroupCall {
  init?(_ text: String) {
    guard text.hasPrefix(Self.prefix) else { return nil }
    let parts = text.split(separator: "/", maxSplits: 3, omittingEmptySubsequences: false)
    guard parts.count == 4, let group = UInt64(parts[1]), let sender = UInt64(parts[2]) else {
      return nil
    }
    self.init(group: group, sender: NodeID(sender), name: String(parts[3]))
  }
}

/// Shares an ordinary connection of any transport.
struct OrdinarySharedConnection: SharedConnection, ForwardingConnection {
  let base: any PeerConnection
  private let streaming: (any AppendStreaming)?
  private let caller: any ServiceCaller
  private let member: Member

  init(to member: Member, over transport: any ServerTransport) {
    self.base = transport.connection(to: member)
    (self.streaming, self.caller, self.member) = (
      self.base as? any AppendStreaming, transport, member
    )
  }

  func stream(_ request: consuming AppendRequest, reply: consuming AppendReply) {
    guard let streaming else {
      return reply(.failure(.unreachable("only some connections stream")))
    }
    streaming.stream(request, reply: reply)
  }

  func call(_ name: String, _ body: [UInt8], contact: Contact, within limit: Duration)
    async throws(TransportError) -> [UInt8]
  {
    try await self.caller.call(
      GroupCall(group: contact.group, sender: contact.sender, name: name).text, body,
      at: self.member.address, member: self.member.id, within: limit)
  }

  func installSnapshot(
    _ request: SnapshotRequest, within limit: Duration, until closing: Promise<Void>
  ) async throws(TransportError) -> SnapshotResponse {
    var request = request
    request.content = InterruptibleReader(base: request.content, closing: closing)
    return try await self.base.installSnapshot(request, within: limit)
  }
}

/// Ends one transfer without closing the connection that others use.
private final class InterruptibleReader: SnapshotReader {
  let base: any SnapshotReader
  let closing: Promise<Void>

  init(base: any SnapshotReader, closing: Promise<Void>) {
    (self.base, self.closing) = (base, closing)
  }

  func next() async throws(StorageError) -> [UInt8]? {
    guard self.closing.current == nil else { throw StorageError(.closed, "the transfer has ended") }
    return try await self.base.next()
  }
}
