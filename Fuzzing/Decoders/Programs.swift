import RaftCommandLine
import RaftHTTPTransport
import RaftJSON
import RaftPlatform
import RaftSockets

@testable import Raft
@testable import RaftSimulator
@testable import raft_kv

extension Decoder {
  /// What the programs read.
  static var programs: [Decoder] {
    [
      Decoder(
        "kv-commands",
        [
          KVCommand.set(key: Key("a"), value: "é\n"),
          .compareAndSet(key: Key(""), expectedVersion: 3, value: "\"\\"),
          .transaction(
            KVTransaction(
              conditions: [.init(key: Key("a"), version: nil), .init(key: Key("b"), version: 7)],
              operations: [.set(key: Key("a"), value: "", lifetime: 5), .delete(key: Key("b"))],
              alternatives: [.get(key: Key("a"))])),
        ], write: { $0.bytes },
        read: { bytes in
          let command = try KVCommand(parsing: bytes)
          // Both ways to read a command must agree, or replicas would.
          guard try KVCommand(json: JSONDocument(bytes).root).bytes == command.bytes else {
            fatalError("a command is read in two ways: \(command)")
          }
          return command
        }, isSame: { $0.bytes == $1.bytes }),
      Decoder(
        "kv-snapshots",
        [
          [:], [Key("a"): VersionedValue(value: "é", version: 1)],
          [
            Key("b"): VersionedValue(value: "\n", version: 2),
            Key("\""): VersionedValue(value: "", version: .max, expiry: 7),
          ],
        ],
        write: { map in
          let entries = map.map { ValueMap.Entry(key: $0, value: $1) }
          return FrozenMap.members(of: entries, after: UInt8(ascii: "{")) + [UInt8(ascii: "}")]
        },
        read: { bytes in
          var map: [Key: VersionedValue] = [:]
          var members = MapSnapshotParser()
          members.take(Array(bytes.prefix(bytes.count / 2))) { map[$0] = $1 }
          members.take(Array(bytes.dropFirst(bytes.count / 2))) { map[$0] = $1 }
          try members.finish { map[$0] = $1 }
          return map
        }),
      Decoder("kv-requests", oneOf: requests),
      Decoder(
        "transcripts", [transcript], write: { Array($0.text(with: []).utf8) },
        read: { bytes in
          guard bytes.allSatisfy({ $0 < 0x80 }) else { throw Rejected() }
          return try Transcript(named: "it", text: String(decoding: bytes, as: UTF8.self))
        }),
      Decoder(
        "words",
        oneOf: [
          Decoder(
            "address", ["127.0.0.1:80", "[::1]:65535"], write: { Array($0.utf8) },
            read: { try SocketAddress(parsing: String(decoding: $0, as: UTF8.self)).description }),
          Decoder(
            "recovery", ["1 2 3 4,5 why not", "0 0 -  "], write: { Array($0.utf8) },
            read: { bytes in
              let text = String(decoding: bytes, as: UTF8.self)
              guard let record = UnsafeRecovery.Record(text, of: 1) else { throw Rejected() }
              return record.text
            }),
          Decoder(
            "magnitude", [4096, 20_000], write: { Array("\($0)".utf8) },
            read: {
              try Magnitude.number(
                String(decoding: $0, as: UTF8.self), of: "it", in: 0...Int.max)
            }),
        ]),
    ]
  }

  private static var requests: [Decoder] {
    let member = Member(id: 2, address: "127.0.0.1:2", metadata: ["api": "127.0.0.1:3"])
    let position = LogID(term: 1, node: 2, index: 3)
    return [
      shape([AddLearnerRequest(member)]), shape([NodeList([member])]),
      shape([ServerRequest(2)]), shape([TransferLeaderRequest(to: 2)]),
      shape([Linearizer(node: 1, barrier: position, applied: nil)]),
      shape([ElectionRequest(.atOnce)]), shape([PurgeRequest(through: 3)]),
      shape([SwitchesReport(["tick": true])]), shape([KVResponse(value: nil)]),
      shape([KVResponse(value: nil, addition: .transaction(isMet: true, results: [nil]))]),
      shape([ListRequest(under: Key("a"), after: Key("b"))]),
      shape([WatchRequest(under: Key("a"), since: 7)]),
      shape([
        ChangeHistory.Page(
          revision: 9, changes: [.init(revision: 8, key: Key("a"), value: nil)])
      ]),
      shape([
        read(
          WriteRequest.self,
          #"{"Once":{"session":1,"serial":2,"settled":0,"command":{"Delete":{"key":""}}}}"#)
      ]),
      shape([FollowerReadError("it")]), shape([LinearizableReadError(.witness, in: nil)]),
      shape([read(VotersRequest.self, "[1,2]")]),
      shape([read(InitRequest.self, #"[[1,{"raft_addr":"[::1]:1","data":"a"}]]"#)]),
    ]
  }

  /// A request that nothing of ours makes.
  private static func read<Value: JSONShape>(_ type: Value.Type, _ text: String) -> Value {
    guard let value = try? Value(json: JSONDocument(text).root) else { fatalError(text) }
    return value
  }

  private static var transcript: Transcript {
    let text = """
      # S2: A voter that is alone leads at once.
      cluster 3 voters 1 learner 2 spares
      rule one-per-term
      limits batch 2 window 3 snapshots 4 keep 0
      log 1: 1 2/3 3=[1,2]&[2,3]+{4}
      vote 2: T3-N1*
      elect 1
        1 leads in term 1
      change 1 add-learners 4 + voters 1 2 4 keep
      write 1 a=7
        done at 2
      hold votes 1 -> 2 after 3
      tell 2 T5-N1* after T1-N1.3 entries T5-N1.4 committed T1-N1.3
      advance 200ms

      """
    guard let transcript = try? Transcript(named: "it", text: text) else { fatalError(text) }
    return transcript
  }
}
