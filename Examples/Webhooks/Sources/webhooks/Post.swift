import Foundation
import Synchronization

#if canImport(FoundationNetworking)
import FoundationNetworking
#endif

/// An HTTP request that `URLSession` sends from a child process.
///
/// On Linux, `URLSession` traps on some responses, such as one with trailers or with half a header, and it buffers the
/// body of a redirect without a limit. So each request has a process of its own, with limits of time and memory. A
/// receiver can then fail only its attempt, and can leave no cookie, cache entry or credential for another.
struct Post: Codable {
  /// The argument with which the program calls ``sendAsChild()``.
  static let argument: String = "--post"

  var url: URL
  var headers: [String: String]
  var body: Data
  var timeoutSeconds: Double

  enum Outcome: Codable, Equatable {
    case response(status: Int, retryAfter: String?)
    case failure(reason: String)
  }

  /// Keeps a child from inheriting the pipes of another that starts at the same time.
  private static let launching = Mutex<Void>(())

  /// Sends the request from a child that runs this program; a cancellation kills the child.
  func send(by program: URL) async throws -> Outcome {
    let child = Process()
    child.executableURL = program
    child.arguments = [Self.argument]
    // The child gets no secrets and no proxy, whose 200 to a CONNECT would look like that of the receiver.
    child.environment = ProcessInfo.processInfo.environment.filter { $0.key == "LD_LIBRARY_PATH" }
    child.environment?["SWIFT_BACKTRACE"] = "enable=no"
    child.standardError = FileHandle.nullDevice
    let end = AsyncStream<Never>.makeStream()
    child.terminationHandler = { _ in end.continuation.finish() }
    let pipes: (input: Pipe, output: Pipe) = try Self.launching.withLock { _ in
      let pipes = (input: Pipe(), output: Pipe())
      child.standardInput = pipes.input
      child.standardOutput = pipes.output
      try child.run()
      return pipes
    }
    defer {
      if child.isRunning { kill(child.processIdentifier, SIGKILL) }
      #if os(Linux)
      // Without this call, Foundation never frees the `Process`.
      child.waitUntilExit()
      #endif
      try? pipes.input.fileHandleForWriting.close()
      try? pipes.output.fileHandleForReading.close()
    }
    try pipes.input.fileHandleForWriting.writeLine(self)
    for await _ in end.stream {}
    try Task.checkCancellation()
    let output: Data = try pipes.output.fileHandleForReading.readToEnd() ?? Data()
    // The first line counts, so a status holds whatever becomes of the body.
    guard let line = output.split(separator: UInt8(ascii: "\n")).first else {
      return .failure(reason: "URLSession has crashed with status \(child.terminationStatus)")
    }
    return try JSONDecoder().decode(Outcome.self, from: line)
  }

  /// Sends the request on standard input, and writes its outcome to standard output.
  static func sendAsChild() throws -> Never {
    #if canImport(Glibc)
    for (resource, bytes) in [(RLIMIT_DATA, rlim_t(256 << 20)), (RLIMIT_CORE, 0)] {
      var limit = rlimit(rlim_cur: bytes, rlim_max: bytes)
      setrlimit(__rlimit_resource_t(resource.rawValue), &limit)
    }
    #endif
    let post: Post = try JSONDecoder().decode(Post.self, from: Data((readLine() ?? "").utf8))
    var request = URLRequest(url: post.url)
    #if canImport(FoundationNetworking)
    // This `URLSession` rejects an IPv6 address unless it is percent-encoded.
    if let host = post.url.host, host.contains(":") {
      let encoded: String = "%5B\(host.replacing(":", with: "%3A"))%5D"
      let text: String = post.url.absoluteString
      request.url = URL(string: text.replacing("[\(host)]", with: encoded, maxReplacements: 1))
    }
    #endif
    request.httpMethod = "POST"
    request.allHTTPHeaderFields = post.headers
    let session = URLSession(
      configuration: .ephemeral, delegate: Reporter(), delegateQueue: ImmediateQueue())
    // With `httpBody`, a request without a content type would be declared a form.
    session.uploadTask(with: request, from: post.body).resume()
    #if canImport(FoundationNetworking)
    Self.throttle(session)
    #endif
    // The timeouts of `URLSession` start again with each byte, or have no effect on Linux.
    Thread.sleep(forTimeInterval: post.timeoutSeconds)
    Reporter.report(.failure(reason: "no response within \(post.timeoutSeconds) s"))
    _exit(0)
  }

  /// Pauses the session's queue for a millisecond in each turn, since on Linux it spins while it waits for a response.
  private static func throttle(_ session: URLSession) {
    session.getAllTasks { _ in
      usleep(1000)
      Self.throttle(session)
    }
  }
}

/// Reports the status of a response, and ends the child at a redirect or after 64 KiB of a decompressed body.
private final class Reporter: NSObject, URLSessionDataDelegate, Sendable {
  private let bodyBytes = Atomic<Int>(0)

  static func report(_ outcome: Post.Outcome) { try? FileHandle.standardOutput.writeLine(outcome) }

  private func report(_ response: URLResponse?) {
    // An interim response, such as 100 Continue, is followed by the final one.
    guard let response = response as? HTTPURLResponse, response.statusCode >= 200 else { return }
    let field: String? = response.value(forHTTPHeaderField: "Retry-After")
    // The parent reads after the exit, so all output must fit into the pipe.
    let retryAfter: String? = field.map { String($0.unicodeScalars.prefix(100)) }
    Self.report(.response(status: response.statusCode, retryAfter: retryAfter))
  }

  func urlSession(
    _ session: URLSession, dataTask: URLSessionDataTask, didReceive response: URLResponse,
    completionHandler: @escaping @Sendable (URLSession.ResponseDisposition) -> Void
  ) {
    self.report(response)
    // After a 401, `URLSession` would wait for credentials. After a success, the upload may still be under way.
    if let response = response as? HTTPURLResponse, response.statusCode >= 300 { _exit(0) }
    completionHandler(.allow)
  }

  func urlSession(_ session: URLSession, dataTask: URLSessionDataTask, didReceive data: Data) {
    if self.bodyBytes.add(data.count, ordering: .relaxed).newValue > 64 << 10 { _exit(0) }
  }

  func urlSession(
    _ session: URLSession, task: URLSessionTask,
    willPerformHTTPRedirection response: HTTPURLResponse, newRequest: URLRequest,
    completionHandler: @escaping @Sendable (URLRequest?) -> Void
  ) {
    self.report(response)
    _exit(0)
  }

  func urlSession(
    _ session: URLSession, task: URLSessionTask, didCompleteWithError error: (any Error)?
  ) {
    self.report(task.response)
    // The full description of the error has the URL, which may be secret.
    Self.report(.failure(reason: error?.localizedDescription ?? "no final response"))
    _exit(0)
  }
}

/// Calls the delegate before `URLSession` reads on, so that a status is reported before anything behind it can trap.
private final class ImmediateQueue: OperationQueue, @unchecked Sendable {
  override func addOperation(_ block: @escaping @Sendable () -> Void) { block() }
}

extension FileHandle {
  fileprivate func writeLine(_ value: some Encodable) throws {
    try self.write(contentsOf: JSONEncoder().encode(value) + [UInt8(ascii: "\n")])
  }
}
