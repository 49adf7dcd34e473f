import RaftCluster

/// The variables of a ``ServerEnvironment`` that only a host has.
struct HostVariables {
  private let replicaCount: Int?
  private let memoryBytesMax: Int?
  private let logBytesMax: Int?
  private let openDatabasesMax: Int?
  /// The full names of the host variables that are set.
  let names: [String]

  init(_ reader: inout VariableReader) throws(ClusterError) {
    let unread: [String] = reader.unreadNames
    self.replicaCount = try reader.value("REPLICA_COUNT", VariableReader.count)
    self.memoryBytesMax = try reader.value("MEMORY_BYTES_MAX", VariableReader.size)
    self.logBytesMax = try reader.value("LOG_BYTES_MAX", VariableReader.size)
    self.openDatabasesMax = try reader.value("OPEN_DATABASES_MAX", VariableReader.count)
    self.names = Set(unread).subtracting(reader.unreadNames).sorted()
  }

  /// Sets only the options whose variables are set, since a host derives the others from its peers
  /// and its state machine.
  func apply(to options: inout RaftHostOptions) {
    if let replicaCount { options.replicaCount = replicaCount }
    if let memoryBytesMax { options.memoryBytesMax = memoryBytesMax }
    if let logBytesMax { options.logBytesMax = logBytesMax }
    if let openDatabasesMax { options.openDatabasesMax = openDatabasesMax }
  }
}
