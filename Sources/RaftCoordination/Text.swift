/// A text in the order of its UTF-8 bytes, which is the same in every version of Swift.
package struct Text: Comparable, Sendable {
  package let string: String

  package init(_ string: String) {
    self.string = string
  }

  package static func == (left: Text, right: Text) -> Bool {
    left.string.utf8.elementsEqual(right.string.utf8)
  }

  package static func < (left: Text, right: Text) -> Bool {
    left.string.utf8.lexicographicallyPrecedes(right.string.utf8)
  }
}

extension String {
  /// Whether the text begins with exactly these bytes.
  func begins(with prefix: String) -> Bool { self.utf8.starts(with: prefix.utf8) }
}
