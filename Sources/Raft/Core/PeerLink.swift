/// The core's connection to one peer, with separate queues for appends and heartbeats.
///
/// If the connection does not stream, one task serves each queue, so a slow append never delays a
/// heartbeat. A streaming connection needs no tasks.
final class PeerLink: Sendable {
  /// An append that waits to be sent.
  struct Outgoing: Sendable {
    let contact: Contact
    let header: AppendHeader
    let through: LogIndex
    let sent: SentRequest
    /// The role of the peer, on which the form of the entries depends.
    let role: Member.Role
    /// The entries; empty if they must be read from the store.
    let entries: [EntrySlice]
    /// How many bytes to read from the store.
    let bytesMax: Int
  }

  /// A heartbeat that waits to be sent; a newer one replaces it.
  struct Heartbeat: Sendable {
    let contact: Contact
    let header: AppendHeader
    let sent: SentRequest
  }

  let id: NodeID
  let member: Member
  let connection: any PeerConnection
  /// Sends an append over a streaming connection; `nil` for other connections.
  ///
  /// It is a function because an existential would be copied for each append.
  let stream: (@Sendable (consuming AppendRequest, consuming AppendReply) -> Void)?
  /// `nil` for a streaming connection.
  private let appends: JobQueue<Outgoing>?
  private let heartbeats: JobQueue<Heartbeat>?

  init(to member: Member, over transport: any Transport) {
    self.id = member.id
    self.member = member
    let connection = transport.connection(to: member)
    self.connection = connection
    if let streaming = connection as? any AppendStreaming {
      self.stream = { streaming.stream($0, reply: $1) }
      (self.appends, self.heartbeats) = (nil, nil)
    } else {
      (self.stream, self.appends, self.heartbeats) = (nil, JobQueue(), JobQueue())
    }
  }

  func send(_ append: Outgoing) {
    self.appends?.add(append)
  }

  func send(_ heartbeat: Heartbeat) {
    self.heartbeats?.replaceAll(with: heartbeat)
  }

  func close() {
    self.appends?.close()
    self.heartbeats?.close()
    self.connection.close()
  }

  /// Sends the waiting appends in order until the link is closed.
  func runAppends(_ core: RaftCore) async {
    while let append = await self.appends?.next() {
      await self.deliver(append, core)
    }
  }

  /// Sends the newest heartbeats until the link is closed.
  func runHeartbeats(_ core: RaftCore) async {
    while let heartbeat = await self.heartbeats?.next() {
      let request = AppendRequest(
        contact: heartbeat.contact, header: heartbeat.header, entries: [])
      await self.exchange(request, heartbeat.sent, core)
    }
  }

  /// Sends one append, after reading its entries from the store if necessary.
  func deliver(_ append: Outgoing, _ core: RaftCore) async {
    var entries = append.entries
    if entries.isEmpty {
      do throws(StorageError) {
        entries = try await core.worker.entries(
          from: append.header.previous.nextIndex, through: append.through,
          byteLimit: append.bytesMax
        ).map { $0.form(for: append.role) }
      } catch {
        // The link was closed while the read waited for a repair.
        if Task.isCancelled { return }
        // Purged entries mean that the peer needs a snapshot; after any other error the node stops.
        core.post(
          error.kind == .missing
            ? .input(.peerFailed(.unreadable, append.sent)) : .stop(.storage(error)))
        return
      }
    }
    let request = AppendRequest(
      contact: append.contact, header: append.header, entries: entries)
    // Sends before reporting the size: the report releases the next append, which must come later.
    self.stream?(request, AppendReply(to: core, append.sent))
    if append.entries.isEmpty, let last = entries.last?.last {
      core.post(.input(.appendSent(through: last, byteCount: entries.memoryByteCount, append.sent)))
    }
    if self.stream == nil { await self.exchange(request, append.sent, core) }
  }

  private func exchange(_ request: AppendRequest, _ sent: SentRequest, _ core: RaftCore) async {
    let reply = AppendReply(to: core, sent).withoutOverlap
    do {
      let response = try await self.connection.append(
        request, within: core.configuration.appendTimeout)
      reply(.success(response))
    } catch {
      // The peer would reject the appends after a lost one, so fail them now and not by timeout.
      let lost = request.entries.isEmpty ? [] : self.appends?.removeAll() ?? []
      reply(.failure(error))
      for append in lost { core.post(.input(.peerFailed(.lost, append.sent))) }
    }
  }
}

extension [EntrySlice] {
  /// The memory of the entries, in bytes.
  var memoryByteCount: Int {
    var byteCount = 0
    for index in self.indices { byteCount += self[index].memoryByteCount }
    return byteCount
  }
}
