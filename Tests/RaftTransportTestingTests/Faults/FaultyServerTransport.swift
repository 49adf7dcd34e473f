import Raft
import RaftConcurrency
import RaftMemoryStore

/// A mistake that the author of a transport for servers could make.
enum ServerFault: CaseIterable {
  case lowercasesNames, sendsBodiesAsText, truncatesLongBodies, hidesUnknownNames, dropsErrorTexts
  case sendsOneAtATime, ignoresTimeouts, callsTimeoutsUnreachable, ignoresCancellation
  case staysOpen, callsLossesUnreachable, callsDownUnsupported, retries, dropsGroups

  /// Part of the name of the case that finds it, and of what that case expects.
  var finding: (rule: String, expected: String) {
    switch self {
    case .lowercasesNames: ("arrive unchanged", "name of the call")
    case .sendsBodiesAsText: ("arrive unchanged", "a body of 256 bytes")
    case .truncatesLongBodies: ("longest command", "bytes is unchanged")
    case .hidesUnknownNames: ("unknown name", "unsupported")
    case .dropsErrorTexts: ("its description", "the error remote with")
    case .sendsOneAtATime: ("wait for each other", "")
    case .ignoresTimeouts: ("its timeout", "")
    case .callsTimeoutsUnreachable: ("its timeout", "a call that arrived")
    case .ignoresCancellation: ("is cancelled", "")
    case .staysOpen: ("Closing a transport", "")
    case .callsLossesUnreachable: ("server ends", "a call that arrived")
    case .callsDownUnsupported: ("server ends", "the error unreachable")
    case .retries: ("server ends", "")
    case .dropsGroups: ("several groups", "of group 7 arrives")
    }
  }

  /// Whether the case finds it by waiting in vain.
  var hangs: Bool { self.finding.expected.isEmpty }
}

final class FaultyServerTransport: ServerTransport {
  private let base: InProcessTransport
  private let fault: ServerFault
  private let turn = Permits(1)
  private let isClosed = Guarded(false)

  init(base: InProcessTransport, fault: ServerFault) {
    (self.base, self.fault) = (base, fault)
  }

  func serve(_ endpoint: ServerEndpoint, at address: String) async throws -> String {
    try await self.base.serve(endpoint, at: address)
  }

  func close() async {
    self.isClosed.withLock { $0 = true }
    if self.fault != .staysOpen { await self.base.close() }
  }

  func connection(to member: Member) -> any PeerConnection {
    let base = self.base.connection(to: member)
    return self.fault == .dropsGroups ? GroupDropping(base: base) : base
  }

  func call(
    _ name: String, _ body: [UInt8], at address: String, member: NodeID?, within limit: Duration
  ) async throws(TransportError) -> [UInt8] {
    var (name, body, limit) = (name, body, limit)
    switch self.fault {
    case .lowercasesNames: name = name.lowercased()
    case .sendsBodiesAsText: body = Array(String(decoding: body, as: UTF8.self).utf8)
    case .truncatesLongBodies: body = Array(body.prefix(1 << 16))
    case .ignoresTimeouts: limit = .seconds(3600)
    default: break
    }
    let permit = self.fault == .sendsOneAtATime ? try? await self.turn.acquire() : nil
    defer { permit?.release() }
    let send = { @Sendable [name, body, limit] () async -> Result<[UInt8], TransportError> in
      do throws(TransportError) {
        return .success(
          try await self.base.call(name, body, at: address, member: member, within: limit))
      } catch {
        return .failure(error)
      }
    }
    var result =
      self.fault == .ignoresCancellation ? await Task { await send() }.value : await send()
    if self.fault == .retries, case .failure(.connectionLost) = result {
      repeat {
        await Task.yield()
        result = await send()
      } while (try? result.get()) == nil && !self.isClosed.withLock({ $0 })
    }
    return try result.mapError(self.distort).get()
  }

  private func distort(_ error: TransportError) -> TransportError {
    switch (self.fault, error) {
    case (.hidesUnknownNames, .unsupported), (.dropsErrorTexts, .remote): .remote("status 500")
    case (.callsTimeoutsUnreachable, .timedOut), (.callsLossesUnreachable, .connectionLost):
      .unreachable("unavailable")
    case (.callsDownUnsupported, .unreachable): .unsupported("the service")
    default: error
    }
  }
}

private struct GroupDropping: ForwardingConnection {
  let base: any PeerConnection

  func append(_ request: AppendRequest, within limit: Duration) async throws(TransportError)
    -> AppendResponse
  {
    var request = request
    request.contact.group = 0
    return try await self.base.append(request, within: limit)
  }
}
