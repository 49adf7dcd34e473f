import RaftConcurrency
import Synchronization

extension EngineDriver {
  /// The header of a message to a peer.
  @inline(__always)
  mutating func contact(to id: NodeID) -> Contact {
    var contact = self.engine.contactNow(to: id)
    contact.group = self.core.group.load(ordering: .relaxed)
    return contact
  }

  /// The link to a member, created if it is new or has moved; `nil` if the node is not a member.
  mutating func link(to id: NodeID) -> PeerLink? {
    self.closeOutdatedLinks()
    for index in self.links.indices where self.links[index].id == id { return self.links[index] }
    guard let member = self.engine.effective?.member(id) else { return nil }
    let link = PeerLink(to: member, over: self.core.transport)
    self.links.append(link)
    if link.stream == nil {
      let core = self.core
      self.spawn { await link.runAppends(core) }
      self.spawn { await link.runHeartbeats(core) }
    }
    return link
  }

  /// Closes the links to members whose addresses have changed.
  private mutating func closeOutdatedLinks() {
    // A log position identifies a membership, so an equal position means equal addresses.
    let effective = self.engine.membership.effective.logID
    guard self.linksChecked != effective, let membership = self.engine.effective else { return }
    self.linksChecked = effective
    self.links.removeAll { link in
      guard let address = membership.address(of: link.id), address != link.member.address else {
        return false
      }
      link.close()
      return true
    }
  }

  /// Closes the links to nodes that are no longer members.
  mutating func closeForgottenLinks() {
    let effective = self.engine.membership.effective.logID
    if self.membersCounted != effective {
      self.membersCounted = effective
      self.memberCount = self.engine.effective?.members.count ?? .max
    }
    // This node has no link to itself, so with fewer links than members the search is skipped.
    guard self.links.count >= self.memberCount, let membership = self.engine.effective else {
      return
    }
    self.links.removeAll { link in
      guard !membership.isMember(link.id) else { return false }
      if self.engine.isTracking(link.id) { return false }
      link.close()
      return true
    }
  }

  /// The peer's role, or its last one if it was removed.
  private mutating func role(of link: PeerLink) -> Member.Role {
    self.engine.roleNow(of: link.id) ?? link.member.role
  }

  /// Sends a peer the entries through `last`, or as many as fit into one message.
  ///
  /// Entries that are no longer in memory are read from the log store by a task, outside the turn.
  mutating func sendAppend(
    to id: NodeID, _ header: AppendHeader, through last: LogIndex, message: UInt64,
    isSized: Bool
  ) {
    let sent = SentRequest(
      peer: id, session: header.session, message: message, at: self.now, promise: header.promise)
    guard let link = self.link(to: id) else {
      self.core.post(.input(.peerFailed(.unreachable, sent)))
      return
    }
    let role = self.role(of: link)
    let bytesMax =
      isSized ? self.core.configuration.appendBytesMax : self.engine.appendBytesMax(to: id)
    var entries = self.tail.slices(
      from: header.previous.nextIndex, through: last, bytesMax: bytesMax)
    if role == .witness { entries = entries.map { $0.form(for: role) } }
    if self.isMeasuring {
      let end = entries.last?.last ?? last
      self.note(header.previous.nextIndex.distance(to: end.next), in: .replicationBatch)
    }
    let contact = self.contact(to: id)
    if entries.isEmpty || link.stream == nil {
      let append = PeerLink.Outgoing(
        contact: contact, header: header, through: last, sent: sent, role: role,
        entries: entries, bytesMax: bytesMax)
      guard link.stream == nil else {
        let core = self.core
        self.spawn { await link.deliver(append, core) }
        return
      }
      link.send(append)
    } else {
      link.stream?(
        AppendRequest(contact: contact, header: header, entries: entries),
        AppendReply(to: self.core, sent))
    }
    guard !isSized, !entries.isEmpty else { return }
    self.step(
      .appendSent(
        through: entries[entries.count - 1].last, byteCount: entries.memoryByteCount, sent))
  }

  mutating func sendHeartbeat(
    to id: NodeID, _ header: AppendHeader, message: UInt64, isNotice: Bool
  ) {
    guard let link = self.link(to: id) else { return }
    let sent = SentRequest(
      peer: id, session: header.session, message: message, at: self.now, promise: header.promise)
    let contact = self.contact(to: id)
    if let stream = link.stream {
      stream(
        AppendRequest(contact: contact, header: header, entries: []),
        isNotice ? .unwanted : AppendReply(to: self.core, sent))
    } else {
      link.send(PeerLink.Heartbeat(contact: contact, header: header, sent: sent))
    }
  }

  mutating func requestVote(of id: NodeID, _ request: VoteRequest) {
    guard let link = self.link(to: id) else { return }
    let contact = self.contact(to: id)
    let core = self.core
    self.spawn {
      // A failed request is not retried; the next election timeout sends a new one.
      guard
        let response = try? await link.connection.vote(
          request, contact: contact, within: core.configuration.electionTimeoutMin)
      else { return }
      core.post(.input(.voteResponded(response, from: id, under: request.vote)))
    }
  }

  mutating func requestPreVote(of id: NodeID, _ request: VoteRequest) {
    guard let link = self.link(to: id) else { return }
    let contact = self.contact(to: id)
    let core = self.core
    self.spawn {
      let response: VoteResponse
      do throws(TransportError) {
        response = try await link.connection.preVote(
          request, contact: contact, within: core.configuration.electionTimeoutMin)
      } catch {
        guard case .unsupported = error else { return }
        // The peer does not support pre-votes: count it as granted, and let the real vote check its
        // incarnation.
        response = VoteResponse(
          vote: request.vote, isGranted: true, lastLogID: nil,
          incarnation: contact.receiverIncarnation)
      }
      core.post(.input(.preVoteResponded(response, from: id, under: request.vote)))
    }
  }

  mutating func sendTransfer(to id: NodeID, _ request: TransferRequest) {
    guard let link = self.link(to: id) else { return }
    let contact = self.contact(to: id)
    let core = self.core
    self.spawn {
      let response = try? await link.connection.transferLeadership(
        request, contact: contact, within: core.configuration.electionTimeoutMin)
      core.post(.input(.transferResponded(response, from: id, under: request.from)))
    }
  }

  /// Starts a task that sends a peer the newest snapshot, and reports the outcome to the engine.
  ///
  /// If that snapshot is only the mark of a durable machine, the task freezes the current state and
  /// sends that instead. A witness gets only the snapshot's metadata.
  mutating func sendSnapshot(to id: NodeID, _ vote: Vote, session: UInt64, message: UInt64) {
    let sent = SentRequest(peer: id, session: session, message: message, at: self.now)
    guard let link = self.link(to: id) else {
      self.core.post(.input(.peerFailed(.unreachable, sent)))
      return
    }
    let contact = self.contact(to: id)
    let role = self.role(of: link)
    let core = self.core
    let isResponsive = self.engine.isResponsive(id)
    let isSilent: Bool = !isResponsive && self.engine.isFailing(id)
    self.spawn {
      var frozen: FrozenSnapshot?
      var hasStoreHash: Bool = false
      do {
        let permit = try await core.hosting?.host.permitToSendSnapshot(to: id)
        defer { permit?.release() }
        if role == .replica, let problem = core.problem(withholding: .state) { throw problem }
        guard let stored = try await core.snapshotStore.latest() else {
          throw StorageError(.missing, "there is no snapshot to send")
        }
        let isMark: Bool = core.worker.isMark(stored.meta)
        // Freezing and hashing read the whole state, which is wasted on a peer that does not respond.
        let isWasted: Bool = isMark ? !isResponsive : isSilent && !(stored is any HashedSnapshot)
        if role == .replica, isWasted {
          return core.post(.input(.peerFailed(.unreachable, sent)))
        }
        if role == .replica, isMark { frozen = try await core.sharedSnapshot() }
        let snapshot = frozen ?? stored
        hasStoreHash = core.storeHashes.announcesStoreHash(of: snapshot, to: id)
        var request =
          switch role {
          case .replica:
            SnapshotRequest(
              contact: contact, vote: vote,
              snapshot: hasStoreHash ? snapshot.meta : try await core.announcement(of: snapshot),
              content: try await core.read(snapshot))
          case .witness:
            SnapshotRequest(contact: contact, vote: vote, withheld: snapshot.meta)
          }
        // A database can be of any size, so it gets the timeout once for each GiB.
        request.isOfDatabase = frozen != nil
        let limit: Duration =
          core.configuration.snapshotTimeout * (1 + (frozen?.meta.byteCount ?? 0) >> 30)
        let response = try await link.connection.installSnapshot(request, within: limit)
        core.post(
          .input(
            .snapshotResponded(
              response.vote, through: snapshot.meta.lastLogID, sent, by: response.incarnation)))
      } catch {
        // After a backoff, the engine sends the peer the newest snapshot again.
        if !hasStoreHash { core.storeHashes.noteFailure(error, of: id) }
        core.post(.requestFailed(error, sent))
        // Keeps the frozen state for a while, so that the next attempt can resume the transfer.
        guard let frozen else { return }
        await core.clock.sleep(for: core.configuration.snapshotPauseMax)
        withExtendedLifetime(frozen) {}
      }
    }
  }
}
