import CRaftVersion

/// A command line that asks for the version.
package struct VersionRequest: Error, Equatable {
  /// Creates a request.
  package init() {}
}

/// A format, and the newest version of it that a program knows.
package typealias FormatVersion = (name: String, version: Int)

extension Command {
  /// What `--version` prints: the tag or commit, the package traits, and the formats.
  package static var versionText: String {
    let version = String(cString: raft_build_version())
    let traits = self.traits.isEmpty ? "none" : self.traits.joined(separator: ", ")
    return "\(self.program) \(version.isEmpty ? "(unversioned build)" : version)\n"
      + "traits: \(traits)\nformats:\n"
      + self.formats.map { "  \($0.name): \($0.version)\n" }.joined()
  }

  private static var traits: [String] {
    var traits: [String] = []
    // Also keeps the variable mutated in a build without traits.
    traits.reserveCapacity(6)
    #if RocksDB
    traits.append("RocksDB")
    #endif
    #if SQLite
    traits.append("SQLite")
    #endif
    #if TLS
    traits.append("TLS")
    #endif
    #if ServiceLifecycle
    traits.append("ServiceLifecycle")
    #endif
    #if SwiftLog
    traits.append("SwiftLog")
    #endif
    #if SwiftMetrics
    traits.append("SwiftMetrics")
    #endif
    return traits
  }
}
