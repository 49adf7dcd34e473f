import Raft
import RaftCodec

extension AppendRequest {
  /// The request as the codec knows it.
  var message: AppendMessage {
    AppendMessage(
      header: self.header,
      blocks: self.entries.map {
        EntryBlock(run: $0.run, bytes: $0.chunk.bytes, ends: $0.chunk.ends, offsets: $0.offsets)
      })
  }
}
