import RaftHTTP
import RaftSockets
import Synchronization
import TestPace
import Testing

/// Gives each test case of a suite an event loop of its own, and shuts the loop down after it.
struct LoopPerTest: SuiteTrait, TestTrait, TestScoping {
  @TaskLocal private static var running: EventLoop?

  /// The loop of the running test case.
  static var loop: EventLoop {
    guard let loop = Self.running else { preconditionFailure("the suite needs LoopPerTest()") }
    return loop
  }

  let isRecursive = true

  func provideScope(
    for test: Test, testCase: Test.Case?,
    performing function: @concurrent @Sendable () async throws -> Void
  ) async throws {
    let loop = try EventLoop.start(named: "test-loop")
    try await withCleanup {
      try await Self.$running.withValue(loop) { try await function() }
    } cleanup: {
      await loop.shutdown()
    }
  }
}

extension EventLoop {
  /// Starts an HTTP server on a free port of the loopback interface.
  func serve(
    _ configuration: HTTPServer.Configuration = .init(), handler: @escaping HTTPServer.Handler
  ) async throws -> HTTPServer {
    try await HTTPServer.bind(to: .loopback(port: 0), on: self, configuration, handler: handler)
  }
}

/// A server whose connections each run one script; the last script serves all further ones.
final class ScriptedServer: Sendable {
  typealias Script = @Sendable (AsyncConnection) async throws -> Void

  let accepts = Atomic(0)
  private let listening = Atomic(UInt16(0))

  var address: SocketAddress { .loopback(port: self.listening.load(ordering: .relaxed)) }

  init(on loop: EventLoop, _ scripts: Script...) async throws {
    let listener = try await Listener.bind(to: .loopback(port: 0), on: loop) { connection in
      let connection = AsyncConnection(connection)
      let number = self.accepts.add(1, ordering: .relaxed).oldValue
      let script = scripts[min(number, scripts.count - 1)]
      Task { try await script(connection) }
    }
    self.listening.store(listener.address.port, ordering: .relaxed)
  }

  var acceptCount: Int { self.accepts.load(ordering: .relaxed) }
}

extension AsyncConnection {
  /// Reads one request to its end.
  func readRequest() async throws -> RequestHead {
    var parser = RequestParser(limits: .replication)
    var head: RequestHead?
    while let bytes = try await self.read() {
      let isComplete = try bytes.withUnsafeBytes { input in
        var offset = 0
        while let event = try parser.next(in: input, at: &offset) {
          if case .head(let read) = event { head = read }
          if case .end = event { return true }
        }
        return false
      }
      if isComplete, let head { return head }
    }
    throw SocketError.closed
  }

  func write(_ text: String) async throws(SocketError) {
    try await self.write(Array(text.utf8))
  }

  /// Everything until the end, as text without Date fields.
  func readToEnd() async throws -> String {
    var all: [UInt8] = []
    while let bytes = try await self.read() { all += bytes }
    let text = String(decoding: all, as: UTF8.self)
    return text.split(separator: "\r\n", omittingEmptySubsequences: false)
      .filter { !$0.hasPrefix("Date: ") }.joined(separator: "\r\n")
  }
}

func connect(to address: SocketAddress, on loop: EventLoop) async throws -> AsyncConnection {
  try await AsyncConnection.connect(to: address, on: loop, within: .generous)
}

/// Sends bytes, then the end, and returns all that comes back, without Date fields.
func rawExchange(
  _ text: String, with address: SocketAddress, on loop: EventLoop
) async throws -> String {
  let connection = try await connect(to: address, on: loop)
  try await connection.write(text)
  return try await connection.readToEnd()
}

extension HTTPClient {
  /// Sends a request with a timeout that no test should reach.
  func send(_ request: HTTPRequest, to address: SocketAddress) async throws -> HTTPResponse {
    try await self.send(request, to: address, within: .generous)
  }

  func post(_ text: String, to address: SocketAddress) async throws -> String {
    try await self.send(HTTPRequest(.post, "/", body: Array(text.utf8)), to: address).text
  }
}

/// Sends requests and reads no response.
final class NonReadingClient: ConnectionHandler {
  private(set) var connection: Connection?
  private let paths: [String]

  init(requesting paths: [String]) { self.paths = paths }

  func start(_ connection: Connection) {
    self.connection = connection
    connection.handler = self
    connection.pauseReading()
    connection.write(self.paths.flatMap { "GET \($0) HTTP/1.1\r\nHost: a\r\n\r\n".utf8 })
  }

  func connection(_ connection: Connection, didReceive bytes: RawSpan) {}
  func connectionDidReachEnd(_ connection: Connection) {}
  func connectionHasRoom(_ connection: Connection) {}
  func connectionDidClose(_ connection: Connection, because reason: CloseReason) {
    self.connection = nil
  }
}

extension LoopConfined<NonReadingClient> {
  /// Begins to connect; the client sends its requests when that has succeeded.
  func connect(to address: SocketAddress) async throws {
    try await self.loop.run {
      _ = ConnectOperation(to: address, on: self.loop, within: .generous) { result in
        guard case .success(let connection) = result else { preconditionFailure("\(result)") }
        self.onLoop.start(connection)
      }
    }
  }
}
