import Foundation
import Testing

@testable import webhooks

// These tests only parse; they open no connection.
struct ReceiverTests {
  @Test(arguments: [
    ("127.0.0.1:9000", "http://127.0.0.1:9000/", true),
    ("HTTPS://LocalHost/A?b=C", "https://localhost/A?b=C", true),
    ("http://localhost:443", "http://localhost:443", true),
    ("[0:0::1]:9000", "http://[::1]:9000/", true),
    ("https://[0::0001]:9000/a", "https://[::1]:9000/a", true),
    ("http://localhost:9000/", "http://localhost:9000/", false),
    ("http://localhost./", "http://localhost./", false),
    ("http://a.localhost/", "http://a.localhost/", false),
    ("http://127.0.0.1/", "http://127.0.0.1/", false),
    ("http://127.0.0.2:9000/@localhost", "http://127.0.0.2:9000/@localhost", false),
    ("http://127.0.0.2#@localhost", "http://127.0.0.2#@localhost", false),
    ("http://[::ffff:127.0.0.1]:9000/", "http://[::ffff:127.0.0.1]:9000/", false),
  ])
  func theHostInTheURLIsTheOneThatIsChecked(text: String, url: String, isAllowed: Bool) throws {
    let allowed = try AllowedReceivers(["LOCALHOST", "127.0.0.1:9000", "[::0:1]:9000"])
    let receiver: Receiver = try #require(Receiver(text))
    #expect(receiver.url == url)
    #expect(Receiver(url)?.address == receiver.address)
    #expect((allowed.rejection(of: receiver) == nil) == isAllowed)
  }

  @Test(arguments: [
    ("http://localhost", "/"), ("http://localhost?a=b", "/?a=b"),
    ("http://localhost/a?b=c%2F%3d&d[]=e|f", "/a?b=c%2F%3d&d[]=e|f"),
    ("http://localhost//a/../b/./%2e%", "//a/../b/./%2e%"), ("http://localhost/a#b?c", "/a"),
    ("http://localhost/ü %2F", "/%C3%BC%20%2F"), ("http://localhost/\u{301}", "/%CC%81"),
    ("http://localhost?@127.0.0.2/", "/?@127.0.0.2/"),
  ])
  func thePathAndTheQueryStayAsGiven(text: String, target: String) throws {
    let receiver: Receiver = try #require(Receiver(text))
    #expect(receiver.origin == "http://localhost:80" && receiver.target == target)
    #expect(Receiver(receiver.url)?.target == target)
  }

  @Test(arguments: [
    "", "localhost", "//localhost/", "http:///a", "ftp://localhost/", "file:///dev/null",
    "http://localhost@127.0.0.2/", "http://localhost:80@127.0.0.2/", "http://@localhost/",
    #"http://localhost\@127.0.0.2/"#, "http://%6cocalhost/", "http://127.1/", "http://[::1%25lo]/",
    "http://localhost:0/", "http://localhost:65616/", "http://localhost\r\n/",
    "http://localhost/a\r\nb", "http://localhost/\0", "localhost/?a=http://localhost/",
  ])
  func ambiguousReceiversAreRejected(text: String) {
    #expect(Receiver(text) == nil)
  }

  @Test(arguments: ["*.localhost", "https://localhost", "localhost/a", "::1", #""localhost""#])
  func aWrongEntryIsNamed(entry: String) {
    #expect(throws: WebhookError("ALLOWED_RECEIVERS takes HOST or HOST:PORT, not '\(entry)'")) {
      try AllowedReceivers([entry])
    }
  }

  @Test func anEmptyListAllowsNone() throws {
    let receiver: Receiver = try #require(Receiver("localhost:80"))
    #expect(try AllowedReceivers([]).rejection(of: receiver) != nil)
    #expect(Main.list(in: "WEBHOOKS_UNSET_VARIABLE").isEmpty)
  }
}
