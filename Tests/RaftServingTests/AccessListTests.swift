import RaftCommandLine
import RaftHTTP
import RaftSockets
import Testing

@testable import RaftServing

@Suite("Who may do what")
struct AccessListTests {
  private static func request(token: String? = nil) -> HTTPRequest {
    HTTPRequest(.get, "/", headers: token.map { ["Authorization": "Bearer \($0)"] } ?? [:])
  }

  private static func request(from name: String?, member: UInt64? = nil) -> HTTPRequest {
    var request = HTTPRequest(.get, "/")
    request.identity = PeerIdentity(name: name, member: member)
    return request
  }

  @Test("The highest right of a sender counts")
  func rights() throws {
    let list = try AccessList(
      Array(
        """
        # Who may do what
        read everyone
        write token s3cret
        operate token r00t
        write certificate billing department
        """.utf8))
    #expect(list.right(of: Self.request()) == .read)
    #expect(list.right(of: Self.request(token: "s3cret")) == .write)
    #expect(list.right(of: Self.request(token: "r00t")) == .operate)
    #expect(list.right(of: Self.request(token: "s3cres")) == .read)
    #expect(list.right(of: Self.request(token: "s3cret2")) == .read)
    #expect(list.right(of: Self.request(from: "billing department")) == .write)
    #expect(list.right(of: Self.request(from: "billing")) == .read)
    #expect(list.right(of: Self.request(from: "member 1", member: 1)) == .operate)
    #expect(list.serversToken == "r00t")
  }

  @Test(
    "A list means the same, however it was written",
    arguments: [
      "read token a\nwrite certificate b", "\u{FEFF}READ Token a\r\n\r\nWrite  CERTIFICATE\tb \r\n",
      "  read\ttoken   a  \n\n# note\n\nwrite certificate b\n",
      "read token a # for the dashboard\nwrite certificate b\t#billing # team",
    ])
  func forms(text: String) throws {
    let list = try AccessList(Array(text.utf8))
    #expect(list.right(of: Self.request()) == nil)
    #expect(list.right(of: Self.request(token: "a")) == .read)
    #expect(list.right(of: Self.request(from: "b")) == .write)
  }

  @Test("Rejections have the challenges of RFC 6750")
  func challenges() throws {
    let directory = try TemporaryDirectory(prefix: "raft-access-")
    defer { directory.remove() }
    let file = "\(directory.path)/access"
    #expect(Output.write("read everyone # all\nread token a#b\nwrite token #c # d", toFile: file))
    let access = try AccessControl(file: file) { _ in }
    let cases: [(HTTPRequest, Int?, String?)] = [
      (Self.request(), 401, ""), (Self.request(token: "a"), 401, #", error="invalid_token""#),
      (Self.request(token: ""), 400, #", error="invalid_request""#),
      (Self.request(token: "a#b"), 403, #", error="insufficient_scope", scope="write""#),
      (Self.request(from: "carol"), 403, #", scope="write""#),
      (Self.request(token: " #c"), nil, nil),
    ]
    for (request, code, rest) in cases {
      let response = access.rejection(of: request, needing: .write)
      #expect(response?.status.code == code)
      #expect(response?.headers["WWW-Authenticate"] == rest.map { #"Bearer realm="raft""# + $0 })
    }
  }

  @Test("A client whose certificate is not listed learns the name that is missing")
  func unlisted() throws {
    let directory = try TemporaryDirectory(prefix: "raft-access-")
    defer { directory.remove() }
    let file = "\(directory.path)/access"
    #expect(Output.write("operate certificate admin", toFile: file))
    let access = try AccessControl(file: file) { _ in }
    let response = access.rejection(of: Self.request(from: "carol"), needing: .read)
    #expect(response?.status == .unauthorized)
    #expect(response?.text.contains("the certificate 'carol' has no rights") == true)
  }

  @Test(
    "What cannot be used is named with its line",
    arguments: [
      ("read everyone\nadmin token x", "line 2: the right is read, write or operate, not 'admin'"),
      ("read", "line 1: after the right comes"), ("read token", "line 1: after the right comes"),
      ("read token # later", "line 1: after"), ("read token #fill in", "line 1: after"),
      ("read everyone else", "line 1: after the right comes"),
    ])
  func mistakes(text: String, reason: String) {
    let error = #expect(throws: AccessListError.self) { try AccessList(Array(text.utf8)) }
    #expect(error?.description.hasPrefix(reason) == true)
    #expect(throws: AccessListError("it is not UTF-8 text")) { try AccessList([0xFF, 0xFE, 0x72]) }
  }
}
