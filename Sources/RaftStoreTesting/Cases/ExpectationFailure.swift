/// What a case expected and what it found.
///
/// Thrown by functions with untyped `throws`: `throws(ExpectationFailure)` in asynchronous cases
/// crashes the optimizer of Swift 6.3.1 ("While splitting coroutine").
package struct ExpectationFailure: Error {
  package let expected: String
  package let found: String

  /// Creates a deviation for an unexpected error.
  package init(expected: String, error: any Error) {
    self.init(expected: expected, found: "the error \"\(error)\"")
  }

  package init(expected: String, found: String) {
    self.expected = expected
    self.found = found
  }

  /// Returns the error if it is a deviation, otherwise a deviation that describes it.
  package init(_ error: any Error) {
    self =
      error as? ExpectationFailure
      ?? ExpectationFailure(expected: "no error at this point of the case", error: error)
  }
}

/// Throws a deviation unless both values are equal.
package func expect<Value: Equatable>(
  _ found: Value, is expected: Value, _ subject: String
) throws {
  guard found != expected else { return }
  throw ExpectationFailure(
    expected: "\(subject): \(excerpt(expected))", found: "\(subject): \(excerpt(found))")
}

/// A value as text of a readable length.
private func excerpt(_ value: some Any) -> String {
  let text = described(value)
  return text.utf8.count <= 2000 ? text : "\(text.prefix(2000))…"
}

/// A value as text, without `Optional(…)`; `none` for `nil`.
func described<Value>(_ value: Value) -> String {
  guard let optional = value as? any Nullable else { return String(describing: value) }
  return optional.wrappedDescription ?? "none"
}

/// An optional of any type.
private protocol Nullable {
  var wrappedDescription: String? { get }
}

extension Optional: Nullable {
  fileprivate var wrappedDescription: String? { self.map { String(describing: $0) } }
}
