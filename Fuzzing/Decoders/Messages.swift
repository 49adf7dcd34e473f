import Foundation
import Raft

extension Decoder {
  /// The `Codable` messages of an application's network, in JSON and in the library's own encoding.
  static var codableMessages: Decoder {
    var random = RandomVocabulary(seed: 1)
    let requests: [TransportRequest] = (0..<5).flatMap { _ in random.transportRequests() }
    let responses: [TransportResponse] = (0..<10).flatMap { _ in random.transportResponses() }
    return Decoder(
      "codable-messages",
      oneOf: Self.coding(requests) { $0.isSame(as: $1) } + Self.coding(responses, isSame: ==))
  }

  private static func coding<Message: Codable>(
    _ samples: [Message], isSame: @escaping (Message, Message) -> Bool
  ) -> [Decoder] {
    [
      Decoder(
        "json", samples,
        write: { message in
          let encoder = JSONEncoder()
          encoder.outputFormatting = .sortedKeys
          return [UInt8]((try? encoder.encode(message)) ?? Data())
        },
        read: { try JSONDecoder().decode(Message.self, from: Data($0)) }, isSame: isSame),
      Decoder(
        "items", samples, write: { [UInt8](message: $0) }, read: { try $0.decoded() },
        isSame: isSame),
    ]
  }
}
