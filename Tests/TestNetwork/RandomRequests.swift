package import Raft

/// Draws requests as transports receive them.
extension RandomVocabulary {
  /// A header that also varies in the protocol version and the leadership rule.
  package mutating func fullContact() -> Contact {
    var contact = self.contact()
    contact.protocolVersion = UInt32(self.count(3))
    contact.leadershipRule = self.maybe { $0.oneIn() ? .manyPerTerm : .onePerTerm }
    return contact
  }

  /// Entries that may follow each other, in slices of any size.
  package mutating func appendRequest() -> AppendRequest {
    let previous = self.maybe { LogID(leader: $0.leader(), index: LogIndex($0.number(0...1000))) }
    var header = self.appendHeader()
    header.previous = previous
    var first = previous.map(\.index.next) ?? 0
    var entries: [EntrySlice] = []
    for _ in 0..<self.number(0...4) {
      let slice = self.slice(from: first)
      first = slice.last.next
      entries.append(slice)
    }
    return AppendRequest(contact: self.fullContact(), header: header, entries: entries)
  }

  private mutating func slice(from first: LogIndex) -> EntrySlice {
    let time = Timestamp(nanoseconds: self.number(0...2))
    guard self.number(0...3) > 0 else {
      return EntrySlice(
        EntryChunk(
          emptyPayloads: EntryRun(
            leader: self.leader(), first: first, count: 1, byteCount: 0, kind: .membership,
            timestamp: time, membership: self.membership())))
    }
    let texts = ["1", "null", "[]", #"{"a": [1]}"#, #"{"Normal":{"b":1,"b":2}}"#, "{", "", " 1"]
    var bytes: [UInt8] = []
    var ends: [UInt32] = []
    let isBlank = self.number(0...3) == 0
    for _ in 0..<self.number(1...5) {
      if !isBlank {
        let text = texts[Int(self.number(0...UInt64(texts.count - 1)))]
        bytes += self.oneIn() ? Array(text.utf8) : self.bytes(40)
      }
      ends.append(UInt32(bytes.count))
    }
    let run = EntryRun(
      leader: self.leader(), first: first, count: ends.count, byteCount: bytes.count,
      kind: isBlank ? .blank : .command, timestamp: time)
    return EntrySlice(EntryChunk(run: run, bytes: bytes, ends: ends))
  }
}
