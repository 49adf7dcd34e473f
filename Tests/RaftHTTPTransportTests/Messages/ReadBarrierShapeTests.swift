import Raft
import RaftJSON
import TestNetwork
import Testing

@testable import RaftHTTPTransport

@Suite("Reads of followers in JSON")
struct ReadBarrierShapeTests {
  @Test("A follower says whether the leader's lease is enough")
  func request() throws {
    try expect(ReadBarrierRequest(), is: #"{"accepts_lease":false}"#)
    try expect(ReadBarrierRequest(acceptsLease: true), is: #"{"accepts_lease":true}"#)
    #expect(try read(ReadBarrierRequest.self, "{}") == ReadBarrierRequest())
  }

  @Test("The leader gives a position, and any other node its vote")
  func response() throws {
    try expect(
      ReadBarrierResponse.granted(Sample.logID(3)), is: #"{"Granted":\#(Sample.logIDText(3))}"#)
    try expect(
      ReadBarrierResponse.notLeader(Sample.vote), is: #"{"NotLeader":\#(Sample.voteText)}"#)
    try expect(ReadBarrierResponse.unconfirmed, is: #""Unconfirmed""#)
    for text in [#""Granted""#, #"{"Granted":null}"#, #"{"Later":{}}"#, "null"] {
      #expect(throws: JSONError.self) { try read(ReadBarrierResponse.self, text) }
    }
  }
}
