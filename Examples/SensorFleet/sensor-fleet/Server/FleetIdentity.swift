import RaftCommandLine
import RaftFiles
import RaftJSON
import RaftPlatform
import SensorFleetModel

/// The identity of a server's directory, in the file `IDENTITY`.
struct FleetIdentity: Equatable, Sendable {
  /// The server to which the directory belongs.
  let server: ServerID
  /// The random name of the directory's content.
  let store: String
  /// The name of the fleet; empty until the server knows it.
  var fleet = ""

  /// Reads a directory's identity, or creates one.
  ///
  /// - Throws: ``Failure`` if the directory cannot be used, or belongs to another server.
  static func open(_ directory: String, for id: ServerID) throws(Failure) -> FleetIdentity {
    let path = FilePath.joining(directory, "IDENTITY")
    let files = SystemFileSystem()
    let bytes: [UInt8]
    do throws(FileError) {
      try files.createDirectoryDurably(directory)
      guard try files.status(of: path) != nil else {
        let number = UInt64.random(in: .min ... .max)
        let identity = FleetIdentity(server: id, store: String(number, radix: 36))
        try identity.write(to: directory)
        return identity
      }
      bytes = try files.readFile(at: path)
    } catch {
      throw Failure(.unusable, "the data directory \(directory) cannot be used: \(error)")
    }
    guard let identity = FleetIdentity(bytes) else {
      throw Failure(.unusable, "\(path) is not what this program writes: correct --data")
    }
    guard identity.server == id else {
      throw Failure(
        .unusable,
        "the directory \(directory) belongs to server \(identity.server), not \(id): correct --data "
          + "or --id")
    }
    return identity
  }

  private init(server: ServerID, store: String) {
    self.server = server
    self.store = store
  }

  private init?(_ bytes: [UInt8]) {
    guard let root = try? JSONDocument(bytes).root, let id = try? root["server"].uint64(),
      let store = try? root["store"].string(), let fleet = try? root["fleet"].string()
    else { return nil }
    self.server = ServerID(id)
    self.store = store
    self.fleet = fleet
  }

  /// Writes the identity to a directory, durably.
  func write(to directory: String) throws(FileError) {
    let json: JSON = [
      "server": .number(JSONNumber(self.server.rawValue)), "store": .string(self.store),
      "fleet": .string(self.fleet),
    ]
    try SystemFileSystem().replaceFile(
      at: FilePath.joining(directory, "IDENTITY"), with: json.bytes())
  }
}
