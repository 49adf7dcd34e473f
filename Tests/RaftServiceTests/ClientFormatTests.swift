import Raft
import Testing

@testable import RaftCluster
@testable import RaftService

@Suite("The bytes that clients and servers exchange")
struct ClientFormatTests {
  private static let position = EventPosition(Stamp(time: Timestamp(nanoseconds: 7), number: 2))

  private func expect<Value: Codable & Equatable>(_ value: Value, is hex: String) throws {
    #expect([UInt8](encoding: value) == [UInt8](hex: hex))
    #expect(try [UInt8](hex: hex).decoded() == value)
  }

  @Test("A request is its header and its payload, and a cut header is rejected")
  func request() throws {
    let golden = [UInt8](
      hex: """
        01 bf 66746172676574 bf 676d616368696e65 614d 6b636c75737465724e616d65 616e
        67636c7573746572 6163 6567726f7570 6167 ff 66616374696f6e bf 656772656574 bf ff ff
        6b6e616e6f7365636f6e6473 09 ff a1a2
        """)
    let target = ClientRequest.Target(machine: "M", clusterName: "n", cluster: "c", group: "g")
    let call = ClientMessage(
      header: ClientRequest(target: target, action: .greet, nanoseconds: 9), payload: [0xA1, 0xA2])
    #expect(call.bytes == golden)
    #expect(try ClientMessage(golden) == call)
    for count in 0..<golden.count - 2 {
      #expect(throws: (any Error).self) {
        try ClientMessage<ClientRequest>(Array(golden[..<count]))
      }
    }
  }

  @Test("Actions have the bytes of version 1")
  func actions() throws {
    try self.expect(
      ClientRequest.Action.greet,
      is: "01 bf 656772656574 bf ff ff")
    try self.expect(
      ClientRequest.Action.write(key: "k", sentAt: -1, keyLifetime: 2),
      is: """
        01 bf 657772697465 bf 636b6579 616b 6673656e744174 20 6b6b65794c69666574696d65 02
        ff ff
        """)
    try self.expect(
      ClientRequest.Action.query(name: "q", isLocal: true),
      is: "01 bf 657175657279 bf 646e616d65 6171 6769734c6f63616c f5 ff ff")
    try self.expect(
      ClientRequest.Action.queries(isLocal: false),
      is: "01 bf 6771756572696573 bf 6769734c6f63616c f4 ff ff")
    try self.expect(
      ClientRequest.Action.result(token: 7), is: "01 bf 66726573756c74 bf 65746f6b656e 07 ff ff")
    try self.expect(
      ClientRequest.Action.eventPosition,
      is: "01 bf 6d6576656e74506f736974696f6e bf ff ff")
    try self.expect(
      ClientRequest.Action.events(after: Self.position),
      is: "01 bf 666576656e7473 bf 656166746572 63372d32 ff ff")
  }

  @Test("Replies, greetings and positions have the bytes of version 1")
  func replies() throws {
    #expect(ClientMessage(header: ClientReply(), payload: [0xA1]).bytes == [1, 0xBF, 0xFF, 0xA1])
    try self.expect(
      ClientReply(error: ClusterError(.invalid, "no")),
      is: """
        01 bf 656572726f72 bf 646b696e64 67696e76616c6964 676d657373616765 626e6f ff ff
        """)
    try self.expect(
      ClientGreeting(cluster: "c", servers: ["a:1"], now: 7, keyLifetime: 8),
      is: """
        01 bf 67636c7573746572 6163 6773657276657273 9f 63613a31 ff 636e6f77 07
        6b6b65794c69666574696d65 08 ff
        """)
    try self.expect(
      ClientGreeting(cluster: "c", servers: [], now: 7, keyLifetime: 8, takesQueryBatches: true),
      is: """
        01 bf 67636c7573746572 6163 6773657276657273 9f ff 636e6f77 07 6b6b65794c69666574696d65 08
        7174616b65735175657279426174636865 73 f5 ff
        """)
    try self.expect(Self.position, is: "01 63372d32")
  }

  @Test("Events have the bytes of version 1, and a cut one is rejected")
  func events() throws {
    let golden = [UInt8](hex: "0700000000000000 0200000000000000 02000000 a1a2")
    let event: EncodedEvent = ([0xA1, 0xA2], Self.position)
    #expect(EventBatch.bytes(of: [event, event]) == golden + golden)
    #expect(try EventBatch.events(in: golden + golden).elementsEqual([event, event], by: ==))
    for count in 1..<golden.count {
      #expect(throws: (any Error).self) { try EventBatch.events(in: golden + golden[..<count]) }
    }
  }
}
