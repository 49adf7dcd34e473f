import Raft
import RaftJSON
import SensorFleetModel

/// The log's state machine: the fleet's configuration, reported after every change.
struct FleetMachine: StateMachine {
  static let mediaType = "application/json"
  static let version = 4

  var configuration = FleetConfiguration()
  private let notify: @Sendable (FleetConfiguration, UInt64) -> Void

  /// Creates a machine with an empty configuration.
  ///
  /// - Parameter notify: Called with every new configuration and its index in the log, in that
  ///   order; it must be quick.
  init(notify: @escaping @Sendable (FleetConfiguration, UInt64) -> Void) {
    self.notify = notify
  }

  var digest: UInt64? { self.configuration.digest }

  static func version(of command: FleetCommand) -> Int {
    switch command {
    case .nameDatabase: 4
    case .abandon: 3
    case .keep: 2
    default: 1
    }
  }

  static func encode(_ command: FleetCommand, into writer: inout PayloadWriter) {
    var json = JSONWriter()
    json.write(command)
    writer.write(json.finish())
  }

  static func decode(_ payload: PayloadReader) throws -> FleetCommand {
    try FleetCommand(json: JSONDocument(payload.bytes).root)
  }

  mutating func apply(_ command: FleetCommand, in context: ApplyContext) -> FleetReceipt {
    let index = context.logID.index.rawValue
    do throws(FleetRejection) {
      try self.configuration.apply(command, at: index)
      self.notify(self.configuration, index)
      return FleetReceipt(index: index, starts: self.starts(of: command), rejection: nil)
    } catch {
      return FleetReceipt(index: index, starts: nil, rejection: error)
    }
  }

  private func starts(of command: FleetCommand) -> UInt64? {
    guard case .started(let id, _) = command else { return nil }
    return self.configuration.server(id)?.starts
  }

  func freeze() -> any FrozenState {
    FrozenConfiguration(configuration: self.configuration)
  }

  mutating func restore(
    from snapshot: SnapshotMeta, reading content: any SnapshotReader
  ) async throws {
    var bytes: [UInt8] = []
    while let piece = try await content.next() { bytes += piece }
    self.configuration = try FleetConfiguration(json: JSONDocument(bytes).root)
    self.notify(self.configuration, snapshot.lastLogID.index.rawValue)
  }
}

/// A configuration that is written to a snapshot.
private struct FrozenConfiguration: FrozenState {
  let configuration: FleetConfiguration

  func write(to sink: SnapshotSink) async throws {
    try await sink.write(self.configuration.bytes)
  }
}

/// The result of a command.
struct FleetReceipt: Sendable {
  /// The command's index in the log.
  let index: UInt64
  /// How often the server has started; set if the command reported a start.
  let starts: UInt64?
  /// Why nothing was changed.
  let rejection: FleetRejection?
}
