// A program that made the library's messages `Codable` by itself, before the library did so.
// .ci/check-examples compiles and runs it. The compiler warns of each conformance, and that is all.

import Foundation
import Raft

// swift-format-ignore: AvoidRetroactiveConformances
extension VoteRequest: @retroactive Codable {
  private enum Key: String, CodingKey {
    case ballot
    case last
  }

  /// Decodes the program's own form.
  public init(from decoder: any Decoder) throws {
    let fields: KeyedDecodingContainer<Key> = try decoder.container(keyedBy: Key.self)
    self.init(
      vote: try fields.decode(Vote.self, forKey: .ballot),
      lastLogID: try fields.decodeIfPresent(LogID.self, forKey: .last))
  }

  /// Encodes the program's own form.
  public func encode(to encoder: any Encoder) throws {
    var fields: KeyedEncodingContainer<Key> = encoder.container(keyedBy: Key.self)
    try fields.encode(self.vote, forKey: .ballot)
    try fields.encodeIfPresent(self.lastLogID, forKey: .last)
  }
}

// swift-format-ignore: AvoidRetroactiveConformances
extension ReadBarrierResponse: @retroactive Encodable {
  /// Encodes the description.
  public func encode(to encoder: any Encoder) throws {
    var value: any SingleValueEncodingContainer = encoder.singleValueContainer()
    try value.encode("\(self)")
  }
}

/// A type of the program whose synthesized conformance needs those above.
struct Envelope: Codable, Equatable {
  let request: VoteRequest
}

@main
enum OwnConformances {
  static func main() throws {
    let vote = Vote(leader: LeaderID(term: Term(7), node: NodeID(2)), isCommitted: false)
    let sent = Envelope(request: VoteRequest(vote: vote, lastLogID: nil))
    let bytes: Data = try JSONEncoder().encode(sent)
    let received: Envelope = try JSONDecoder().decode(Envelope.self, from: bytes)
    precondition(received == sent, "the message has changed on its way")
  }
}
