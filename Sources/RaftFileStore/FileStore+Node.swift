package import Raft
package import RaftFiles

extension FileStore {
  /// The node whose data is in a directory; `nil` if that cannot be read.
  package static func node(in directory: String, of files: any FileSystem = SystemFileSystem())
    -> NodeID?
  {
    try? DirectoryIdentity.read(in: DirectoryLayout(root: directory), files)?.node
  }
}
