package import RaftFiles

extension FileLogStore {
  /// The store's directory and its file system, for the files that a server keeps beside the store's own.
  package var root: (path: String, files: any FileSystem) {
    (self.directory.layout.root, self.directory.fileSystem)
  }
}
