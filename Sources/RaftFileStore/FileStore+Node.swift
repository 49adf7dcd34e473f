package import Raft
internal import RaftFiles

extension FileStore {
  /// The node whose data is in a directory; `nil` if that cannot be read.
  package static func node(in directory: String) -> NodeID? {
    try? DirectoryIdentity.read(in: DirectoryLayout(root: directory), SystemFileSystem())?.node
  }
}
