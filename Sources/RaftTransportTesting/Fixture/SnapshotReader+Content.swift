internal import Raft
internal import RaftStoreTesting

extension SnapshotReader {
  /// Reads all that is left; throws a deviation if it breaks off.
  func content(waitingAtMost timeout: Duration) async throws -> [UInt8] {
    let read = Inbox<Result<[UInt8], StorageError>>()
    Task {
      do throws(StorageError) {
        var bytes: [UInt8] = []
        while let piece = try await self.next() { bytes += piece }
        read.add(.success(bytes))
      } catch {
        read.add(.failure(error))
      }
    }
    switch await read.next(within: timeout) {
    case .success(let bytes)?: return bytes
    case .failure(let error)?:
      throw ExpectationFailure(expected: "the whole content of a snapshot", error: error)
    case nil:
      throw ExpectationFailure(
        expected: "the whole content of a snapshot", found: "its end does not arrive")
    }
  }
}
