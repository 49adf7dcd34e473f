import Foundation
import RaftHTTP
import RaftSQLite

/// Makes the attempts to deliver messages, and decides what follows each.
struct Courier {
  /// The longest pause that a receiver can ask for: a day.
  static let pauseSecondsMax: Double = 86400

  var allowed: AllowedReceivers
  var timeoutSeconds: Double = 10
  let sender = Sender()

  /// Makes one attempt; any error leads to another, unless it says otherwise.
  ///
  /// It blocks its thread, as the handler of `performEffects` may.
  func deliver(_ message: Webhooks.Effect, as id: String) throws {
    guard let receiver = Receiver(message.request?.url ?? message.receiver) else {
      throw EffectFailure.giveUp("the receiver is not valid")
    }
    // The list may have changed since the message was taken. It is retried, as the next leader may have another list.
    if let rejection = self.allowed.rejection(of: receiver) { throw WebhookError(rejection) }
    var headers: [String: String] = ["Idempotency-Key": id, "User-Agent": "webhooks"]
    headers["Content-Type"] = message.request?.contentType
    headers["Content-Encoding"] = message.request?.contentEncoding
    // libcurl sends values as they are, so a line end in one would begin another field.
    guard !headers.values.joined().utf8.contains(where: "\r\n\0".utf8.contains) else {
      throw EffectFailure.giveUp("a header field is not valid")
    }
    let post = Post(
      receiver: receiver, headers: headers, body: message.request?.body ?? Array(message.body.utf8),
      timeoutSeconds: self.timeoutSeconds)
    let response: Post.Response = try self.sender.send(post)
    let status: Int = response.status
    if (200..<300).contains(status) { return }
    let reason: String = status < 600 ? "\(HTTPStatus(status))" : "\(status)"
    if status == 410 { throw EffectFailure.giveUp(reason) }
    guard let pause = response.retryAfter.flatMap({ Self.pause(retryAfter: $0, now: .now) }) else {
      throw WebhookError(reason)
    }
    throw EffectFailure.retry(afterAtLeast: pause, reason)
  }

  /// Reads a number of seconds, or a date in one of the three formats of HTTP; `nil` if it is neither.
  static func pause(retryAfter text: String, now: Date) -> Duration? {
    let text: String = text.trimmingCharacters(in: .whitespaces)
    var seconds: Double? = text.allSatisfy(\.isWholeNumber) ? Double(text) : nil
    let formatter = DateFormatter()
    formatter.locale = Locale(identifier: "en_US_POSIX")
    formatter.timeZone = .gmt
    for format in [
      "EEE, dd MMM yyyy HH:mm:ss zzz", "EEEE, dd-MMM-yy HH:mm:ss zzz", "EEE MMM d HH:mm:ss yyyy",
    ] where seconds == nil {
      formatter.dateFormat = format
      seconds = formatter.date(from: text)?.timeIntervalSince(now)
    }
    return seconds.map { .seconds(min(max($0, 0), Self.pauseSecondsMax)) }
  }
}
