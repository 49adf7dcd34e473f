import CWebhooksCurl
import Foundation

/// A handle of libcurl's easy interface, which keeps a connection to one origin and opens it again when needed.
///
/// By default, libcurl follows no redirect, keeps no cookie, offers no credentials, decompresses nothing, and checks
/// certificates against those of the system. Only one thread may use a handle at a time, which ``Sender`` ensures.
final class CurlConnection: @unchecked Sendable {
  /// How much of a response is read, header included, before the connection is closed.
  static let responseBytesMax: Int = 64 << 10

  /// Initializes libcurl at its first use, once for the process.
  private static let initialization: CURLcode = {
    // With some TLS libraries, a write to a connection that the receiver has closed raises this signal.
    signal(SIGPIPE, SIG_IGN)
    return curl_global_init(Int(CURL_GLOBAL_DEFAULT))
  }()

  let origin: String
  private let handle: UnsafeMutableRawPointer
  /// Takes libcurl's description of a failure, which cannot quote the secrets of a path or a query.
  private let failure: UnsafeMutablePointer<CChar>
  /// How much of the present response has arrived.
  private var responseBytes: Int = 0
  private var retryAfter: String?

  init(to origin: String) throws(WebhookError) {
    try Self.check(Self.initialization)
    guard let handle = curl_easy_init() else { throw WebhookError("libcurl is out of memory") }
    self.origin = origin
    self.handle = handle
    self.failure = .allocate(capacity: Int(CURL_ERROR_SIZE))
    try self.configure()
  }

  deinit {
    curl_easy_cleanup(self.handle)
    self.failure.deallocate()
  }

  /// Sends a request to the origin, and blocks until the response has ended, the time is over or the task is cancelled.
  func send(_ post: Post) throws -> Post.Response {
    try Task.checkCancellation()
    let fields: UnsafeMutablePointer<curl_slist>? = try Self.list(of: post.headers)
    defer { curl_slist_free_all(fields) }
    let milliseconds = Int((post.timeoutSeconds * 1000).rounded(.up))
    try Self.check(
      typed_curl_set_text(self.handle, CURLOPT_REQUEST_TARGET, post.receiver.target),
      typed_curl_set_pointer(self.handle, CURLOPT_HTTPHEADER, fields),
      typed_curl_set_number(self.handle, CURLOPT_TIMEOUT_MS, milliseconds),
      typed_curl_set_number(self.handle, CURLOPT_POSTFIELDSIZE, post.body.count),
      // With a null pointer for an empty body, libcurl would read standard input.
      post.body.isEmpty
        ? typed_curl_set_text(self.handle, CURLOPT_COPYPOSTFIELDS, "")
        : typed_curl_set_pointer(self.handle, CURLOPT_COPYPOSTFIELDS, post.body))
    self.responseBytes = 0
    self.retryAfter = nil
    self.failure.pointee = 0

    let result: CURLcode = curl_easy_perform(self.handle)
    // A final status holds, whatever becomes of the rest of the response.
    let status: Int = typed_curl_status(self.handle)
    if status >= 200 { return Post.Response(status: status, retryAfter: self.retryAfter) }
    try Task.checkCancellation()
    if result == CURLE_OPERATION_TIMEDOUT {
      throw WebhookError("no response within \(post.timeoutSeconds) s")
    }
    if self.failure.pointee != 0 { throw WebhookError(String(cString: self.failure)) }
    try Self.check(result)
    throw WebhookError("no final response")
  }

  /// Sets the options that all requests share.
  private func configure() throws(WebhookError) {
    let context: UnsafeMutableRawPointer = Unmanaged.passUnretained(self).toOpaque()
    try Self.check(
      // libcurl parses only the origin, so nothing in a path or a query can lead it to another host.
      typed_curl_set_text(self.handle, CURLOPT_URL, self.origin),
      // This overrides variables such as `https_proxy`.
      typed_curl_set_text(self.handle, CURLOPT_PROXY, ""),
      typed_curl_set_number(self.handle, CURLOPT_HTTP_VERSION, Int(CURL_HTTP_VERSION_1_1)),
      // Timeouts must not use signals in a program with threads.
      typed_curl_set_number(self.handle, CURLOPT_NOSIGNAL, 1),
      typed_curl_set_pointer(self.handle, CURLOPT_ERRORBUFFER, self.failure),
      typed_curl_set_pointer(self.handle, CURLOPT_HEADERDATA, context),
      typed_curl_set_writer(self.handle, CURLOPT_HEADERFUNCTION) { bytes, _, count, context in
        let connection: CurlConnection = .from(context)
        connection.read(headerLine: UnsafeRawBufferPointer(start: bytes, count: count))
        return connection.take(count)
      },
      typed_curl_set_pointer(self.handle, CURLOPT_WRITEDATA, context),
      typed_curl_set_writer(self.handle, CURLOPT_WRITEFUNCTION) { _, _, count, context in
        CurlConnection.from(context).take(count)
      },
      // libcurl calls this on the task's thread, at least once a second, and ends the transfer unless it returns 0.
      typed_curl_set_progress(self.handle) { _, _, _, _, _ in Task.isCancelled ? 1 : 0 },
      typed_curl_set_number(self.handle, CURLOPT_NOPROGRESS, 0))
  }

  /// The connection that a callback of libcurl belongs to.
  private static func from(_ context: UnsafeMutableRawPointer?) -> CurlConnection {
    Unmanaged<CurlConnection>.fromOpaque(context!).takeUnretainedValue()
  }

  /// Counts bytes of the response; returns their number, or 0 beyond the limit, which ends the transfer.
  private func take(_ count: Int) -> Int {
    self.responseBytes += count
    return self.responseBytes <= Self.responseBytesMax ? count : 0
  }

  private func read(headerLine bytes: UnsafeRawBufferPointer) {
    let name: String = "retry-after:"
    let line = String(decoding: bytes, as: UTF8.self)
    guard line.prefix(name.count).lowercased() == name else { return }
    self.retryAfter = line.dropFirst(name.count).trimmingCharacters(in: .whitespacesAndNewlines)
  }

  /// The header fields in libcurl's form, which the caller must free.
  private static func list(of headers: [String: String]) throws(WebhookError)
    -> UnsafeMutablePointer<curl_slist>?
  {
    // An empty value removes a field. libcurl would declare the body a form, and wait before it sends a long one.
    let fields: [String: String] = headers.merging(["Content-Type": "", "Expect": ""]) { own, _ in
      own
    }
    var list: UnsafeMutablePointer<curl_slist>?
    for (name, value) in fields {
      guard let longer = curl_slist_append(list, "\(name): \(value)") else {
        curl_slist_free_all(list)
        throw WebhookError("libcurl is out of memory")
      }
      list = longer
    }
    return list
  }

  /// Throws the first of these results that is a failure.
  private static func check(_ results: CURLcode...) throws(WebhookError) {
    guard let failure = results.first(where: { $0 != CURLE_OK }) else { return }
    throw WebhookError(String(cString: curl_easy_strerror(failure)))
  }
}
