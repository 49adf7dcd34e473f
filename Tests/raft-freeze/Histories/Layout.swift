import Foundation

/// Where the parts of one frozen cluster are.
struct Layout: Sendable {
  /// The addresses of the three servers, which their directories record.
  static let peers: [String] = ["127.0.0.1:23901", "127.0.0.1:23902", "127.0.0.1:23903"]

  let root: String

  /// The data directory of a server or host, by its number from 1.
  func directory(of number: Int) -> String { "\(self.root)/\(number)" }

  /// The report of the moment before the servers stopped.
  var report: String { "\(self.root)/report.json" }

  /// A file for a server, and a directory for a host.
  var backup: String { "\(self.root)/backup" }

  /// The report of the moment of ``backup``.
  var backupReport: String { "\(self.root)/backup.json" }

  /// The backup of one group, for a release whose hosts have none of their own.
  func backup(of group: String) -> String { "\(self.root)/\(group).backup" }

  /// The directory of the scheduled backups and the archived log.
  var archive: String { "\(self.root)/archive" }

  static func save(_ report: some Encodable, at path: String) throws {
    let encoder = JSONEncoder()
    encoder.outputFormatting = [.prettyPrinted, .sortedKeys]
    try encoder.encode(report).write(to: URL(filePath: path))
  }

  static func load<Value: Decodable>(_ type: Value.Type, from path: String) throws -> Value {
    try JSONDecoder().decode(type, from: Data(contentsOf: URL(filePath: path)))
  }
}
