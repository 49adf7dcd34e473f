package import RaftCommandLine
import RaftService

extension Command {
  /// The formats of the library's server.
  package static var serverFormats: [FormatVersion] { ServerFormats.all }
}
