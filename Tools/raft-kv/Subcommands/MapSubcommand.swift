import RaftCommandLine
import RaftHTTPTransport
import RaftJSON

/// The subcommands that need servers which know transactions.
enum MapSubcommand: Equatable, Sendable {
  /// Sets a value for some seconds.
  case put(key: String, value: String, seconds: UInt64)
  case delete(key: String)
  case list(prefix: String)
  /// Prints changes until the program is ended.
  case watch(prefix: String, since: UInt64?)

  func perform(
    with client: KVClient, as format: OutputFormat
  ) async throws(ClientError) -> Report {
    switch self {
    case .put(let key, let value, let seconds):
      let operation = KVTransaction.Operation.set(
        key: Key(key), value: value, lifetime: seconds.multipliedReportingOverflow(by: 1000).0)
      let receipt = try await client.write(.transaction(.init(operations: [operation])))
      return Self.report(key, receipt.value, as: format) {
        "\(key) is put (version \($0.version)) for \(seconds) s\n"
      }
    case .delete(let key):
      let receipt = try await client.write(
        .transaction(.init(operations: [.delete(key: Key(key))])))
      var report = Self.report(key, receipt.value, as: format) { _ in "\(key) is deleted\n" }
      if receipt.value == nil, !receipt.isRepeated {
        report.note = "there is no key '\(key)'"
        report.code = .noMatch
      }
      return report
    case .list(let prefix):
      try await client.list(under: Key(prefix)) { entry in
        Output.write(Self.line(entry.key, entry.value, as: format))
      }
      return Report()
    case .watch(let prefix, let revision):
      try await client.watch(under: Key(prefix), since: revision) { change in
        Output.write(Self.line(change.key, change.value, as: format))
      }
      return Report()
    }
  }

  private static func report(
    _ key: String, _ value: VersionedValue?, as format: OutputFormat,
    text: (VersionedValue) -> String
  ) -> Report {
    switch format {
    case .text: Report(output: value.map(text) ?? "")
    case .json: Report(output: Self.line(Key(key), value, as: .json))
    }
  }

  /// `key<tab>value`, or the key alone if it was removed; or an object.
  private static func line(
    _ key: Key, _ value: VersionedValue?, as format: OutputFormat
  ) -> String {
    guard format == .json else {
      return key.text + (value.map { "\t\($0.value)" } ?? "") + "\n"
    }
    var object: JSONObject = ["key": .string(key.text)]
    object["value"] = value.map { .string($0.value) } ?? .null
    object["version"] = value.map { .number(JSONNumber($0.version)) } ?? .null
    return JSON.object(object).text() + "\n"
  }
}
