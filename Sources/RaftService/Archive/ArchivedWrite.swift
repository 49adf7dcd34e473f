public import Raft
import RaftCluster

/// A write in a ``LogArchive``, as far as it can be described without the application's code.
///
/// For a state in memory, the log also has commands that were rejected or deduplicated when they
/// were applied.
public struct ArchivedWrite: Hashable, Sendable {
  /// Where a write came from.
  public enum Kind: String, Hashable, Sendable {
    /// An operation or command of the application.
    case command
    /// An operation that a timer has fired.
    case timer
    /// A change of a lock or of the replicated configuration.
    case coordination
    /// A request to create, restore, replace or remove a host's group.
    case group
  }

  /// The name of its group; `nil` for a server.
  public let group: String?
  /// The index of its entry; `nil` for the kind `group`, which is not in the group's own log.
  public let index: LogIndex?
  /// The time of its entry, which neighboring entries may share.
  public let time: Timestamp
  /// Where it came from.
  public let kind: Kind
  /// The name of the operation or of the command's case; `nil` if the entry has none.
  ///
  /// An entry for a SQLite state has the changed pages instead of the operation, so it has no name.
  /// A timer's entry has none either, because its operation is stored in the state.
  public let operation: String?
  /// How many writes it stands for; on SQLite, concurrent writes share an entry.
  public let count: Int
  /// Its size in the log.
  public let byteCount: Int

  /// The latest restore point that does not include this write.
  public var pointBefore: RestorePoint { .time(self.time - .nanoseconds(1)) }
}

/// Classifies the payload of a log entry without the application's types.
///
/// It relies only on the library's own layouts, which FORMATS.md describes.
enum ArchivedPayload: Equatable {
  case write(ArchivedWrite.Kind, operation: String? = nil, count: Int = 1)
  /// A command of a host's registry that concerns the data of a group.
  case groupChange(group: String, operation: String)
  /// A part of a large change, which a later entry completes.
  case part
  /// The library's own bookkeeping.
  case other

  /// Decodes only the name of an operation or enum case.
  ///
  /// Both are encoded as a map with one key, the name, whose value is another map.
  private struct Name: Decodable {
    private struct Properties: Decodable {
      private enum Keys: CodingKey {}

      init(from decoder: any Decoder) throws { _ = try decoder.container(keyedBy: Keys.self) }
    }

    let text: String?

    init(from decoder: any Decoder) throws {
      let element = decoder.onlyElement
      _ = try element?.value.decode(Properties.self)
      self.text = element.map { String($0.key.prefix(256)) }
    }
  }

  /// The prefix of a command in a client session: the magic bytes, and the tag for a command.
  private static let sessionMark: [UInt8] = [0xF5] + Array("SESSION".utf8) + [2]

  init(_ payload: ArraySlice<UInt8>, isOfRegistry: Bool) {
    var reader = PayloadReader(payload)
    var kind: ArchivedWrite.Kind = .command
    if reader.isEnvelope, ChangeEntry.isNext(in: reader) {
      self = Self.change(&reader)
      return
    }
    if reader.isEnvelope {
      switch (try? WriteEnvelope(from: &reader))?.body {
      case .command?, nil: break
      case .timer?: kind = .timer
      case .coordination?:
        self = isOfRegistry ? .other : .write(.coordination)
        return
      case .leaseExtension?, .report?, .application?, .comparison?, .undoNotice?, .keyEviction?:
        self = .other
        return
      }
    }
    let command: ArraySlice<UInt8> = payload.suffix(reader.count)
    if command.starts(with: Self.sessionMark) {
      // Also skip the session ID, the serial number and the last settled serial number.
      _ = try? reader.take(Self.sessionMark.count + 3 * 8)
    } else if command.starts(with: Self.sessionMark.dropLast()) {
      self = .other
      return
    }
    if isOfRegistry {
      self = Self.registryCommand(&reader)
    } else {
      let name: Name? = try? reader.decode()
      self = .write(kind, operation: reader.isAtEnd ? name?.text : nil)
    }
  }

  /// Classifies an entry with the page changes of one or more SQLite commands.
  private static func change(_ reader: inout PayloadReader) -> Self {
    guard let entry = try? ChangeEntry(from: &reader), !entry.writes.isEmpty else { return .part }
    let bodies: [WriteEnvelope.Body] = entry.writes.filter { $0.kind == .ran }.map(\.envelope.body)
    guard !bodies.isEmpty else {
      let isCoordination: Bool = entry.writes.contains {
        if case .coordination = $0.envelope.body { true } else { false }
      }
      return isCoordination ? .write(.coordination) : .other
    }
    let areTimers: Bool = bodies.allSatisfy { if case .timer = $0 { true } else { false } }
    return .write(areTimers ? .timer : .command, count: bodies.count)
  }

  /// Classifies a command of a host's registry.
  private static func registryCommand(_ reader: inout PayloadReader) -> Self {
    let command: GroupRegistry.Command? = try? reader.decode()
    if case .create(let name, _, _, _, let isRestored)? = command {
      return .groupChange(group: name, operation: isRestored ? "restore" : "create")
    }
    if case .swap(let name, _)? = command {
      return .groupChange(group: name, operation: "replace")
    }
    if case .remove(let name, _)? = command {
      return .groupChange(group: name, operation: "remove")
    }
    return .other
  }
}
