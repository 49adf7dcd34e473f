import RaftJSON

@testable import Raft
@testable import RaftCluster
@testable import RaftService

private struct Total: ReplicatedState {
  static let operations: Operations<Total> = ["add": Add.self]
}

private struct Add: ReplicatedOperation, Equatable {
  var step: Int

  func apply(to _: inout Total, in _: Step<Total>) -> Int { self.step }
}

extension Decoder {
  /// What a `RaftClient` and a server send each other, and the states that `raftctl state` prints.
  static var clients: [Decoder] {
    [
      Decoder(
        "client-requests", Self.clientRequests, write: { $0.bytes },
        read: { bytes in
          let call = try ClientMessage<Request>(bytes)
          precondition((.zero...Request.limitMax).contains(call.header.limit))
          return call
        }),
      Decoder(
        "client-replies",
        oneOf: [
          Decoder("reply", Self.clientReplies, write: { $0.bytes }, read: { try .init($0) }),
          Decoder(
            "greeting", [ClientGreeting(cluster: "c", servers: ["a:1"], now: 7, keyLifetime: 8)],
            write: { [UInt8](encoding: $0) }, read: Self.greeting),
          Decoder(
            "events", [[], [([], .start), ([1, 2], Self.eventPosition)]],
            write: { EventBatch.bytes(of: $0) }, read: { try EventBatch.events(in: $0) },
            isSame: { $0.elementsEqual($1, by: ==) }),
        ]),
      Decoder(
        "client-batches",
        oneOf: [
          Decoder(
            "writes", [ClientBatch(), ClientBatch(parts: [.init(key: "k", payload: [1])])],
            write: { $0.bytes }, read: { try ClientBatch($0) }),
          Decoder(
            "results",
            [
              ClientBatch.Reply(
                leader: "a:1", rest: 7, results: [.success([1]), .failure(.undecodable)])
            ],
            write: { $0.bytes }, read: { try ClientBatch.Reply($0) }),
        ]),
      Decoder(
        "operations", [AnyOperation<Total>(Add(step: 2))], write: { [UInt8](encoding: $0) },
        read: { bytes in
          _ = try? OperationResult(encoded: bytes).get(as: Add.self)
          Self.compareWithDecoder(bytes, as: Bool.self)
          Self.compareWithDecoder(bytes, as: Int.self)
          Self.compareWithDecoder(bytes, as: Int64.self)
          Self.compareWithDecoder(bytes, as: [UInt8].self)
          return try bytes.decoded()
        }, isSame: { $0.operation as? Add == $1.operation as? Add }),
      // Nothing reads the JSON back, so the bytes stay as they are.
      Decoder("states-as-json", Self.printedStates, write: { $0 }, read: Self.printed),
    ]
  }

  /// A plain value that is read without a decoder must be what that reads.
  private static func compareWithDecoder<Value: Decodable & Equatable>(
    _ bytes: [UInt8], as type: Value.Type
  ) {
    var (direct, general) = (PayloadReader(bytes), PayloadReader(bytes))
    let value = try? direct.decode(type)
    precondition(value == (try? general.decode(type, droppingFieldsOf: nil)))
    precondition(direct.count == general.count)
  }

  private typealias Request = RaftService.ClientRequest

  private static let eventPosition = EventPosition(Stamp(time: .epoch, number: 7))

  private static var clientRequests: [ClientMessage<Request>] {
    let target = Request.Target(machine: "M", clusterName: "n", cluster: "c", group: "g")
    let actions: [Request.Action] = [
      .greet, .write(key: "k", sentAt: -1, keyLifetime: 2), .query(name: "q", isLocal: true),
      .eventPosition, .events(after: Self.eventPosition), .writes(sentAt: -1, keyLifetime: 2),
      .queries(isLocal: false), .result(token: 7),
    ]
    return actions.map {
      ClientMessage(
        header: Request(target: target, action: $0, nanoseconds: .max), payload: [1, 2])
    }
  }

  private static var clientReplies: [ClientMessage<ClientReply>] {
    let member = Member(id: 2, address: "a:1", incarnation: Incarnation(4))
    return [nil, ClusterError(.invalid, "no"), ClusterError("moved", redirectingTo: [member])].map {
      ClientMessage(header: ClientReply(error: $0), payload: [1])
    }
  }

  /// Decodes a greeting, and computes with its times as a client does.
  private static func greeting(_ bytes: [UInt8]) throws -> ClientGreeting {
    let (start, later) = (Instant(nanoseconds: 1), Instant(nanoseconds: 1 << 40))
    let session = ServerList.Session(greeting: try bytes.decoded(), receivedAt: start)
    var window = RetryWindow()
    window.noteDoubt(
      from: session.readings(at: start, of: "a:1"), limit: .seconds(1),
      keyLifetime: session.keyLifetime)
    _ = window.allowance(
      at: session.readings(at: later, of: "a:1"), keyLifetime: session.keyLifetime)
    _ = (session.serverTime(at: later).nanoseconds, session.keyLifetime.nanoseconds)
    return session.greeting
  }

  // MARK: States

  private struct PrintedState: Codable {
    var texts = ["a\"\u{1B}": "ä\n"]
    var numbers = [1.5, .nan, -.infinity]
    var nested: [Int: [Int8?]] = [-3: [nil, 4], 5: []]
    var bytes: [UInt8] = [1, 2]
    var wide = Int128.min
    var flag = true
  }

  private static var printedStates: [[UInt8]] {
    [[UInt8](encoding: PrintedState()), [UInt8](encoding: 7)]
  }

  /// Prints a state, which must yield no control characters, and JSON.
  private static func printed(_ bytes: [UInt8]) throws -> [UInt8] {
    var text: [UInt8] = []
    let isState = PayloadReader(bytes).writeStateAsJSON { piece in
      precondition(piece.utf8.allSatisfy { $0 >= 0x20 || $0 == 0x0A }, "a control character")
      if text.count < 1 << 12 { text += piece.utf8 }
    }
    guard isState else { throw Rejected() }
    // A longer text was cut.
    guard text.count < 1 << 12 else { return bytes }
    do { _ = try JSONDocument(text) } catch {
      guard error.reason == .malformed else { return bytes }
      fatalError("\(bytes) is printed as \(String(decoding: text, as: UTF8.self)): \(error)")
    }
    return bytes
  }
}
