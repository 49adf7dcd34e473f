import Foundation
import RaftTransportTesting
import Testing

// `MessageTransports` needs Foundation, so the checks for other systems must leave this file out too.
// They recognize it by its import.
extension ConformanceTests {
  @Test("The transport of Codable messages keeps the rule", arguments: TransportSuite.cases)
  func messages(_ rule: TransportCase) async throws {
    try await rule.run(against: MessageTransports(), waitingAtMost: Self.limit)
  }
}
