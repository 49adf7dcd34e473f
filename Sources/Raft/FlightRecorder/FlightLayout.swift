/// The format of a flight recording: one page with the header, then records of equal size.
///
/// It consists of 64-bit words, so that a recording can be copied while the node runs. `FORMATS.md`
/// describes it.
package enum FlightLayout {
  /// The first eight bytes of every recording: `RAFTFREC`.
  package static let magic: UInt64 = 0x4345_5246_5446_4152
  /// The version that this build writes, and the only one that it reads.
  package static let version: UInt32 = 2
  /// The length of the header in words: one page.
  package static let headerWords = 512
  /// The length of a record in words; a page holds a whole number of records.
  package static let recordWords = 32
  /// The length of the header in bytes.
  package static let headerBytes = 8 * headerWords
  /// The length of a record in bytes.
  package static let recordBytes = 8 * recordWords
  /// The most records that a recording may have.
  package static let capacityMax = 1 << 20

  /// Word offsets in the header.
  ///
  /// There are two copies, so that one is left if the process ends while it writes the other.
  enum Header {
    static let copies = [256, 0]
    static let magic = 0
    /// The version, and above it the record's length in bytes.
    static let version = 1
    static let capacity = 2
    static let node = 3
    static let incarnation = 4
    static let startInstant = 5
    static let startTime = 6
    static let check = 7
    /// Three words that are written when the cluster is known, with a check of their own.
    static let cluster = 8
    static let clusterCheck = 11
  }

  /// Word offsets in a record: an input, then the state after it.
  enum Record {
    static let sequence = 0
    static let time = 1
    /// The kind, and above it the flags.
    static let kind = 2
    /// In the same word, the group is above this bit.
    static let groupShift: UInt64 = 24
    static let peer = 3
    static let facts = 4
    static let inputCheck = 10
    /// The server state, above it flags, and from bit 16 on the kinds of instructions.
    static let role = 11
    static let voteTerm = 12
    static let voteNode = 13
    static let durable = 14
    static let last = 15
    static let committed = 18
    static let applied = 21
    static let purged = 24
    static let membership = 27
    static let snapshot = 30
    static let stateCheck = 31
  }

  /// A check sum of successive words; any changed bit changes it.
  struct Check {
    private(set) var sum: UInt64

    /// The check sum of no words; because of `salt`, a page of zeros is not valid.
    init(salt: UInt64) { self.sum = salt }

    mutating func add(_ word: UInt64) {
      self.sum = ((self.sum &<< 23) | (self.sum &>> 41)) &+ word
    }
  }

  static let headerSalt: UInt64 = 0x6865_6164_6572_2031
  static let clusterSalt: UInt64 = 0x636c_7573_7465_7231
  static let inputSalt: UInt64 = 0x7768_6174_746f_6c64
  static let stateSalt: UInt64 = 0x7374_6174_6561_6674
}
