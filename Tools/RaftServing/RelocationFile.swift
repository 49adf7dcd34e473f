package import Raft
package import RaftCommandLine
import RaftFiles
import RaftHTTPTransport
import RaftJSON

/// The file in a server's directory with the new addresses of its cluster's members.
///
/// It exists from `relocate` until the membership has the new addresses. Its content is JSON with
/// the former address of each member and its new description:
/// `[["10.0.0.2:22001",[2,{"raft_addr":"10.1.0.2:22001","data":"10.1.0.2:21001"}]],…]`.
package struct RelocationFile: Sendable {
  private let path: String

  /// The file in this directory.
  package init(in directory: String) {
    self.path = FilePath.joining(directory, "relocation")
  }

  /// Reads the file; `nil` if it does not exist.
  ///
  /// - Throws: ``Failure`` if it cannot be read or is corrupt.
  package func read() throws(Failure) -> Relocation? {
    let bytes: [UInt8]
    do throws(FileError) {
      guard try SystemFileSystem().status(of: self.path) != nil else { return nil }
      bytes = try SystemFileSystem().readFile(at: self.path)
    } catch {
      throw Failure(.unusable, "the members' new addresses cannot be read: \(error)")
    }
    do throws(JSONError) {
      var moves: [Relocation.Move] = []
      for element in try JSONDocument(bytes).root.elements() {
        moves.append(
          Relocation.Move(
            from: try element[0].string(), to: try NumberedMember(json: element[1]).member))
      }
      return Relocation(moves)
    } catch {
      throw Failure(
        .unusable, "\(self.path) is corrupt: \(error): remove it, and run 'relocate' again")
    }
  }

  /// Writes the file durably.
  package func write(_ relocation: Relocation) throws(Failure) {
    var writer = JSONWriter()
    writer.array(relocation.moves) { writer, move in
      writer.array { writer in
        writer.write(move.from)
        writer.write(NumberedMember(move.to))
      }
    }
    do throws(FileError) {
      try SystemFileSystem().replaceFile(at: self.path, with: writer.finish())
    } catch {
      throw Failure(.failed, "the members' new addresses cannot be kept: \(error)")
    }
  }

  /// Removes the file if it exists.
  package func remove() throws(Failure) {
    do throws(FileError) {
      try SystemFileSystem().remove(self.path)
    } catch {
      guard error.code != .notFound else { return }
      throw Failure(.failed, "the members' former new addresses cannot be removed: \(error)")
    }
  }
}
