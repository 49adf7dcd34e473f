import Raft
import RaftConcurrency

extension FaultyConnection {
  func stream(_ request: consuming AppendRequest, reply: consuming AppendReply) {
    let request = self.spoiled(request)
    let reply = reply
    guard !self.isTooLarge(request) else { return reply(.failure(.tooLarge("the entries"))) }
    let number = self.memory.withLock { memory in
      memory.streamCount += 1
      return memory.streamCount
    }
    @Sendable func send(
      _ handle: @escaping @Sendable (Result<AppendResponse, TransportError>) -> Void
    ) {
      self.base.stream(request, reply: AppendReply(report: handle))
    }
    switch self.fault {
    case .swapsTwoAppends:
      let held = self.memory.withLock { memory in
        defer { memory.held = memory.held == nil ? (request, reply) : nil }
        return memory.held
      }
      guard let held else { return }
      self.base.stream(request, reply: reply)
      self.base.stream(held.0, reply: held.1)
    case .respondsToAppendsTwice:
      send { result in
        reply(result)
        reply(result)
      }
    case .dropsTheResponseToAnAppend where number == 3:
      send { _ in }
    case .failsTwiceWhenThePeerIsDown:
      send { result in
        reply(result)
        if case .failure = result { reply(result) }
      }
    case .hidesWhyAStreamedAppendWasRejected:
      send { reply($0.mapError { .remote("\($0)") }) }
    case .forgetsAppendsWhenItCloses:
      send { if !self.memory.withLock({ $0.isClosed }) { reply($0) } }
    case .streamsHeartbeatsBehindAppends:
      let last = self.memory.withLock { $0.lastAppend }
      let sending = Task {
        await last?.value
        _ = await withCheckedContinuation { continuation in
          send { result in
            reply(result)
            continuation.resume()
          }
        }
      }
      self.memory.withLock { $0.lastAppend = sending }
    case .neverStreamsAgain:
      guard !self.memory.withLock({ $0.hasFailed }) else {
        return reply(.failure(.unreachable("it broke")))
      }
      send { result in
        if case .failure = result { self.memory.withLock { $0.hasFailed = true } }
        reply(result)
      }
    case .waitsWhileItStreams:
      let responded = Monitor(false)
      send { result in
        reply(result)
        responded.withLock { $0 = true }
        responded.wake()
      }
      _ = responded.wait(atMost: 3_000_000_000) { $0 ? true : nil }
    default:
      self.base.stream(request, reply: reply)
    }
  }

  /// Whether the append exceeds the limit.
  func isTooLarge(_ request: AppendRequest) -> Bool {
    self.fault != .sendsWhatIsTooLarge
      && request.entries.reduce(0) { $0 + $1.byteCount } > FaultyTransports.bytesMax
  }

  /// The append as it arrives.
  func spoiled(_ request: AppendRequest) -> AppendRequest {
    var request = request
    switch self.fault {
    case .losesThePromise: request.header.promise = 0
    case .cutsThePayload: request.entries = request.entries.map { $0.changed { $0.dropLast() } }
    case .changesAByteOfLargeAppends:
      request.entries = request.entries.map { slice in
        slice.changed { bytes in
          guard bytes.count > 50_000 else { return bytes }
          var bytes = bytes
          bytes[bytes.startIndex + 50_000] ^= 1
          return bytes
        }
      }
    default: break
    }
    return request
  }
}

extension EntrySlice {
  /// The first entry with another payload; the slice itself if that has no payload.
  fileprivate func changed(_ change: (ArraySlice<UInt8>) -> ArraySlice<UInt8>) -> EntrySlice {
    let payload = self.payload(at: self.first)
    guard self.count == 1, !payload.isEmpty else { return self }
    let bytes = Array(change(payload))
    let run = self.run
    return EntrySlice(
      EntryChunk(
        run: EntryRun(
          leader: run.leader, first: run.first, count: 1, byteCount: bytes.count, kind: run.kind,
          timestamp: run.timestamp),
        bytes: bytes, ends: [UInt32(bytes.count)]))
  }
}
