import Raft
import RaftCluster
import RaftCodec

/// The formats that a server sends and stores; `FORMATS.md` describes them.
package enum ServerFormats {
  /// The names of the formats, with their newest versions.
  package static var all: [(name: String, version: Int)] {
    let messages = [
      ("protocol", Int(Contact.currentProtocolVersion)),
      ("feature level", Int(UInt8(truncatingIfNeeded: Membership.Terms.initialFeatureLevel))),
    ]
    let files = [
      ("keys and locks", Int(ServiceState.version)), ("backup", Int(BackupHeader.version)),
      ("host backup", Int(HostBackupInfo.version)), ("log archive", Int(ArchiveTable.version)),
      ("flight recording", Int(FlightLayout.version)),
    ]
    return messages + CodecVersions.all + files
  }
}
