/// One value or member name of a document: what it is and where its bytes lie.
struct JSONEntry: Sendable {
  enum Kind: UInt8, Sendable {
    case null
    case `false`
    case `true`
    case number
    case string
    case escapedString
    case array
    /// An array of nothing but numbers, whose elements have no entries of their own.
    case numbers
    case object
    case name
    case escapedName
    case sealedArray
    case sealedObject
  }

  /// The longest text, in bytes: an entry stores its numbers in 32 bits.
  static let bytesMax = Int(Int32.max)

  var kind: Kind
  private var numbers: (start: Int32, end: Int32, after: Int32, parent: Int32, position: Int32)

  init(kind: Kind, start: Int, end: Int, after: Int, parent: Int, position: Int) {
    self.kind = kind
    self.numbers = (Int32(start), Int32(end), Int32(after), Int32(parent), Int32(position))
  }

  var start: Int { Int(self.numbers.start) }

  var end: Int {
    get { Int(self.numbers.end) }
    set { self.numbers.end = Int32(newValue) }
  }

  /// The index of the entry that follows this one and all inside it; not set while an array or
  /// object is open.
  var after: Int {
    get { Int(self.numbers.after) }
    set { self.numbers.after = Int32(newValue) }
  }

  /// The index of the array or object around it; -1 for the root.
  var parent: Int { Int(self.numbers.parent) }
  /// How many entries precede it directly in its parent.
  var position: Int { Int(self.numbers.position) }

  var range: Range<Int> { self.start..<self.end }
}
