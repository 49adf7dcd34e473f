/// The linearizable reads that wait for a read index from the leader, or for it to be applied.
struct WaitingReads {
  /// A read index request in flight to the leader, with the reads that it serves.
  struct ReadIndexBatch {
    let number: UInt64
    let leadership: LeaderID
    let sentAt: Instant
    var reads: [LinearizableRead]

    /// The request accepts a lease only if all of its reads do.
    var request: ReadBarrierRequest {
      ReadBarrierRequest(acceptsLease: self.reads.allSatisfy { $0.options.ageMax == .max })
    }
  }

  /// Reads whose read index is known.
  struct Granted {
    let permit: ReadPermit
    var reads: [LinearizableRead]
  }

  /// Reads for which no request has been sent yet.
  private var unasked: [LinearizableRead] = []
  /// The requests in flight, oldest first; all go to the same leadership.
  private var batches: [ReadIndexBatch] = []
  private var granted: [Granted] = []
  /// The backoff after a failed request: the leadership, and until when it is not asked again.
  private var pause: (leadership: LeaderID, end: Instant)?
  /// The leader that could not confirm in time that it leads, if that was the last response.
  private(set) var unconfirmed: NodeID?
  /// No read times out before this time.
  private var firstEnd = Instant.distantFuture
  private var batchCount: UInt64 = 0
  /// The round trip of successful requests.
  var path = PeerFlowControl()
  /// When the next request may be sent, if it waits only for those in flight.
  private var nextRequest = Instant.distantFuture

  var isEmpty: Bool { self.unasked.isEmpty && self.batches.isEmpty && self.granted.isEmpty }

  /// The time of the next timeout or retry; it is after the last call of
  /// ``takeExpired(at:lookingAgain:)``.
  var deadline: Instant {
    guard !self.isEmpty else { return .distantFuture }
    guard !self.unasked.isEmpty else { return self.firstEnd }
    return min(self.firstEnd, self.pause?.end ?? .distantFuture, self.nextRequest)
  }

  mutating func add(_ read: LinearizableRead) {
    self.unasked.append(read)
    self.firstEnd = min(self.firstEnd, read.deadline)
  }

  // MARK: Requests

  /// Creates one request to this leadership for all reads that need one; `nil` if none is due.
  ///
  /// Requests are pipelined only if the latency is high. Those to another leadership are abandoned,
  /// and the new one serves their reads.
  mutating func ask(_ leadership: LeaderID, at now: Instant) -> ReadIndexBatch? {
    if let oldest = self.batches.first, oldest.leadership != leadership {
      self.unasked = self.takeUnserved()
    }
    guard !self.unasked.isEmpty, self.pause?.leadership != leadership else { return nil }
    if let oldest = self.batches.first, let newest = self.batches.last {
      guard self.path.isHighLatency else { return nil }
      let due = PeerFlowControl.nextRequest(after: newest.sentAt, oldest: oldest.sentAt)
      guard due <= now else {
        self.nextRequest = due
        return nil
      }
    }
    self.batchCount += 1
    let batch = ReadIndexBatch(
      number: self.batchCount, leadership: leadership, sentAt: now,
      reads: exchange(&self.unasked, with: []))
    self.batches.append(batch)
    return batch
  }

  /// Removes the reads without a read index, and abandons the requests in flight.
  mutating func takeUnserved() -> [LinearizableRead] {
    defer {
      self.batches = []
      self.unasked = []
    }
    return self.batches.flatMap(\.reads) + self.unasked
  }

  /// Removes the request with this number; `nil` if it was abandoned.
  mutating func takeBatch(_ number: UInt64) -> ReadIndexBatch? {
    self.batches.firstIndex { $0.number == number }.map { self.batches.remove(at: $0) }
  }

  /// Queues the reads of a failed request for the next one.
  ///
  /// - Parameters:
  ///   - end: Until when the same leadership is not asked again.
  ///   - leader: The leader, if it could not confirm in time that it leads.
  mutating func repeatLater(
    _ batch: ReadIndexBatch, after end: Instant, unconfirmed leader: NodeID?
  ) {
    self.unasked = batch.reads + self.unasked
    self.pause = (batch.leadership, end)
    self.unconfirmed = leader
  }

  // MARK: Responses

  /// Notes the position for these reads.
  mutating func grant(_ permit: ReadPermit, to reads: [LinearizableRead]) {
    for read in reads { self.firstEnd = min(self.firstEnd, read.deadline) }
    guard self.granted.last?.permit != permit else {
      self.granted[self.granted.count - 1].reads += reads
      return
    }
    self.granted.append(Granted(permit: permit, reads: reads))
  }

  /// Removes the reads whose read index is applied.
  mutating func takeReady(_ applied: LogID?) -> [Granted] {
    let next = applied.nextIndex
    let ready = self.granted.filter { $0.permit.barrier.index < next }
    if !ready.isEmpty { self.granted.removeAll { $0.permit.barrier.index < next } }
    return ready
  }

  /// Removes the reads that have timed out.
  ///
  /// - Parameter next: On a leader, confirmed reads wait for the machine until their own end. They
  ///   are checked again at this time, in case the node has stepped down.
  mutating func takeExpired(at now: Instant, lookingAgain next: Instant?) -> [LinearizableRead] {
    if let pause = self.pause, pause.end <= now { self.pause = nil }
    self.nextRequest = .distantFuture
    guard self.firstEnd <= now else { return [] }
    var expired = self.unasked.take { $0.deadline <= now }
    for index in self.batches.indices {
      expired += self.batches[index].reads.take { $0.deadline <= now }
    }
    for index in self.granted.indices {
      expired += self.granted[index].reads.take {
        $0.deadline <= now && (next == nil || $0.end <= now)
      }
    }
    self.granted.removeAll { $0.reads.isEmpty }
    let ends = [self.unasked] + self.batches.map(\.reads) + self.granted.map(\.reads)
    self.firstEnd = ends.joined().map(\.deadline).min() ?? .distantFuture
    if let next { self.firstEnd = max(self.firstEnd, next) }
    return expired
  }

  mutating func takeAll() -> [LinearizableRead] {
    defer { self.granted = [] }
    return self.granted.flatMap(\.reads) + self.takeUnserved()
  }
}

extension [LinearizableRead] {
  /// Removes and returns the reads that meet a condition.
  fileprivate mutating func take(where isMeant: (LinearizableRead) -> Bool) -> [LinearizableRead] {
    let taken = self.filter(isMeant)
    if !taken.isEmpty { self.removeAll(where: isMeant) }
    return taken
  }
}
