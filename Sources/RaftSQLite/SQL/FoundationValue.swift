#if SQLite
#if canImport(FoundationEssentials)
import FoundationEssentials
#else
import Foundation
#endif
import Raft
import RaftCodec
import RaftJSON

/// A type of Foundation whose `Codable` form is unfit for SQL.
///
/// `UUID` is not among them, since it codes itself as its text.
protocol FoundationValue {
  /// What a column or a part of JSON must hold.
  static var expectation: String { get }

  /// The value that a column stands for; `nil` if there is none, or no exact one.
  init?(stored: SQLValue)
  /// The same for a part of JSON.
  init?(json: JSON)
  /// The value that a program's own `SQLBindable` conformance may have stored as this number.
  init?(ownNumber: Double)

  /// The form of the value in SQL.
  func stored() throws(SQLiteError) -> SQLValue
  /// The form within JSON, if that is a number.
  var jsonNumber: String? { get }
}

extension FoundationValue {
  init?(json: JSON) {
    guard case .string(let text) = json else { return nil }
    self.init(stored: .text(text))
  }

  init?(ownNumber: Double) { nil }

  var jsonNumber: String? { nil }
}

extension Date: FoundationValue {
  static var expectation: String {
    "it takes a text such as '2001-02-03 04:05:06'. A number has no known epoch: select "
      + "datetime(x, 'unixepoch'), datetime(x) of a Julian day, or "
      + "datetime(x + 978307200, 'unixepoch') of a timeIntervalSinceReferenceDate"
  }

  init?(stored: SQLValue) {
    guard let seconds = stored.text.flatMap(DateText.seconds) else { return nil }
    self.init(timeIntervalSinceReferenceDate: seconds)
  }

  init?(ownNumber: Double) { self.init(timeIntervalSinceReferenceDate: ownNumber) }

  func stored() throws(SQLiteError) -> SQLValue {
    guard let text = DateText.text(of: self.timeIntervalSinceReferenceDate) else {
      throw SQLiteError(.invalid, "SQLite has no text for the Date; its years are 0 to 9999")
    }
    return .text(text)
  }
}

extension Data: FoundationValue {
  static var expectation: String { "it takes a blob, or Base64 within JSON" }

  init?(stored: SQLValue) {
    guard case .blob(let bytes) = stored else { return nil }
    self.init(bytes)
  }

  init?(json: JSON) {
    guard case .string(let text) = json, let bytes = Base64.bytes(text) else { return nil }
    self.init(bytes)
  }

  func stored() -> SQLValue { .blob(Array(self)) }
}

extension URL: FoundationValue {
  static var expectation: String {
    "it takes a text in which special characters are percent-encoded"
  }

  init?(stored: SQLValue) {
    guard let text = stored.text, let url = URL(string: text), url.description == text else {
      return nil
    }
    self = url
  }

  func stored() throws(SQLiteError) -> SQLValue {
    guard self.baseURL == nil else {
      throw SQLiteError(.invalid, "the URL would lose its base: bind its absoluteURL")
    }
    return .text(self.relativeString)
  }
}

extension Decimal: FoundationValue {
  /// Every number with so many digits survives the conversion to a real number and back.
  private static let realDigitsMax: Int = 15

  static var expectation: String {
    "it takes up to 38 digits, but only 15 from a real number, which may be inexact: "
      + "use round(), or a TEXT column"
  }

  init?(stored: SQLValue) {
    switch stored {
    case .text(let text): self.init(exactText: text)
    case .integer(let number): self.init(exactText: "\(number)")
    case .real(let number):
      guard let digits = DecimalText("\(number)")?.digits, digits.count <= Self.realDigitsMax else {
        return nil
      }
      self.init(exactText: "\(number)")
    case .null, .blob: return nil
    }
  }

  init?(json: JSON) {
    switch json {
    case .string(let text): self.init(exactText: text)
    case .number(let number): self.init(exactText: number.text)
    default: return nil
    }
  }

  /// Foundation's own parser ignores what follows a number, and drops digits that do not fit.
  private init?(exactText text: String) {
    guard let number = DecimalText(text) else { return nil }
    // Beyond the largest exponent, the zeros must be among the digits.
    let zeroCount: Int = max(0, number.exponent - Int(Int8.max))
    let digits: String = "0" + number.digits + String(repeating: "0", count: zeroCount)
    let sign: String = number.isNegative ? "-" : ""
    guard let value = Decimal(string: "\(sign)\(digits)e\(number.exponent - zeroCount)"),
      DecimalText(value.description) == number
    else { return nil }
    self = value
  }

  /// A number if SQLite has one that holds the value, and otherwise a text.
  func stored() throws(SQLiteError) -> SQLValue {
    guard !self.isNaN else { throw SQLiteError(.invalid, "the Decimal is NaN") }
    let text: String = self.description
    guard !SQLValue.isLenient else { return .text(text) }
    if let whole = Int64(text) { return .integer(whole) }
    guard let digits = DecimalText(text)?.digits, digits.count <= Self.realDigitsMax,
      let real = Double(text)
    else { return .text(text) }
    return .real(real)
  }

  var jsonNumber: String? { self.description }
}
#endif
