extension RaftNode {
  /// Replicates a command, and returns the machine's response as soon as it is applied here.
  ///
  /// Only a leader takes commands. The call cannot be cancelled, because the command may already be
  /// replicated.
  ///
  /// - Throws: ``WriteError``, which says whether the command may have taken effect.
  @inlinable
  public func write(_ command: Machine.Command) async throws(WriteError) -> Machine.Response {
    try await self.write(command, boundTo: nil)
  }

  /// Replicates a command if this node leads under exactly this leadership.
  ///
  /// If a client reads, decides and then writes under one leadership, no other leader's commands
  /// come in between. ``asLeader()`` returns a handle that binds all requests to a leadership.
  ///
  /// - Throws: ``WriteError``; ``WriteError/notLeader(_:)`` if the leadership is over, even if this
  ///   node leads again under another one.
  @inlinable
  public func write(
    _ command: Machine.Command, as leadership: LeaderID
  ) async throws(WriteError) -> Machine.Response {
    try await self.write(command, boundTo: leadership)
  }

  /// Replicates several commands together, in order, and returns the machine's responses in the
  /// same order.
  ///
  /// No other write comes between them. They are rejected together, but they are no transaction: if
  /// the outcome is unknown, the first ones may take effect without the others, and their responses
  /// are lost.
  ///
  /// - Throws: ``WriteError``; unless it is ``WriteError/outcomeUnknown``, no command took effect.
  @inlinable
  public func write(
    contentsOf commands: [Machine.Command]
  ) async throws(WriteError) -> [Machine.Response] {
    try await self.write(contentsOf: commands, boundTo: nil)
  }

  /// Writes a blank entry, waits until it is applied here, and returns its position.
  ///
  /// Everything that any leader acknowledged before the call is then applied here. Unlike
  /// ``linearizableRead(_:)``, it adds an entry to the log and thereby proves that a quorum can
  /// write to its disks.
  ///
  /// - Throws: ``WriteError`` as other writes do.
  @discardableResult
  public func writeBarrier() async throws(WriteError) -> LogID {
    try await self.writeBarrier(boundTo: nil)
  }

  @inlinable
  func write(
    _ command: Machine.Command, boundTo leadership: LeaderID?
  ) async throws(WriteError) -> Machine.Response {
    let result = await withUnsafeContinuation {
      (continuation: UnsafeContinuation<Result<Machine.Response, WriteError>, Never>) in
      let rejection = self.propose(
        count: 1, form: .single, token: ReplyToken(continuation), boundTo: leadership
      ) { _ in command }
      if let rejection { continuation.resume(returning: .failure(rejection)) }
    }
    return try result.get()
  }

  @inlinable
  func write(
    contentsOf commands: [Machine.Command], boundTo leadership: LeaderID?
  ) async throws(WriteError) -> [Machine.Response] {
    guard !commands.isEmpty else { return [] }
    let result = await withUnsafeContinuation {
      (continuation: UnsafeContinuation<Result<[Machine.Response], WriteError>, Never>) in
      let rejection = self.propose(
        count: commands.count, form: .several, token: ReplyToken(continuation),
        boundTo: leadership
      ) { commands[$0] }
      if let rejection { continuation.resume(returning: .failure(rejection)) }
    }
    return try result.get()
  }

  /// Proposes commands: each must be valid, and readable once it is encoded.
  @inlinable @inline(__always)
  func propose(
    count: Int, form: Writer.Form, token: ReplyToken, boundTo leadership: LeaderID?,
    _ command: (Int) -> Machine.Command
  ) -> WriteError? {
    var version = 1
    for number in 0..<count {
      do { try Machine.validate(command(number)) } catch { return .invalid("\(error)") }
      version = max(version, Machine.version(of: command(number)))
    }
    guard self.box.acceptsEnvelopes else {
      return self.core.propose(
        count: count, form: form, token: token, boundTo: leadership, version: version
      ) { $0.encode(command($1), of: Machine.self) }
    }
    if let diversion = self.box.diversion, diversion.isActive {
      return self.divert(
        (0..<count).map(command), to: diversion, form: form, token: token, boundTo: leadership,
        version: version)
    }
    return self.core.propose(
      count: count, form: form, token: token, boundTo: leadership, version: version
    ) { writer, number in
      let start = writer.buffer.count
      writer.encode(command(number), of: Machine.self)
      writer.rejectEnvelope(from: start)
    }
  }

  func writeBarrier(boundTo leadership: LeaderID?) async throws(WriteError) -> LogID {
    let result = await withUnsafeContinuation {
      (continuation: UnsafeContinuation<Result<LogID, WriteError>, Never>) in
      let request = BarrierRequest(token: ReplyToken(continuation))
      if let rejection = self.core.mailbox.propose(.request(request, boundTo: leadership)) {
        continuation.resume(returning: .failure(rejection))
      }
    }
    return try result.get()
  }
}
