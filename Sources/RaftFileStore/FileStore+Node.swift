package import Raft
internal import RaftCodec
package import RaftFiles

extension FileStore {
  /// The node whose data is in a directory; `nil` if that cannot be read.
  package static func node(in directory: String, of files: any FileSystem = SystemFileSystem())
    -> NodeID?
  {
    guard let bytes = try? files.readFile(at: DirectoryLayout(root: directory).identity),
      let identity = try? DirectoryIdentity(decoding: ChangedByte.undone(in: bytes))
    else { return nil }
    return identity.isShared ? nil : identity.node
  }
}
