import Foundation

/// Values of each kind whose encoding has rules of its own, or has changed between releases.
///
/// Releases have stored this type, so its properties and the values of ``sample`` must not change.
struct Details: Codable, Sendable, CustomStringConvertible {
  enum Shape: Codable, Sendable {
    case point
    case circle(radius: Int)
  }

  var text: String
  var lowest: Int64
  var highest: UInt64
  var fraction: Double
  var bytes: [UInt8]
  var data: Data
  var absent: Int?
  /// Release 0.2.0 stores `.some(nil)` as `nil`.
  var emptied: Int??
  var shapes: [Shape]
  var tags: Set<String>
  var counts: [String: Int]

  static let sample: Details = Details(
    text: "größer 日本 🙂", lowest: .min, highest: .max, fraction: 0.1, bytes: [0, 127, 255],
    data: Data([1, 2, 250]), absent: nil, emptied: .some(nil),
    shapes: [.point, .circle(radius: 3)],
    tags: ["red", "green", "blue", "black"], counts: ["one": 1, "two": 2, "three": 3])

  /// All values, in an order that is the same in every process.
  var description: String {
    let shapes: [String] = self.shapes.map { shape in
      guard case .circle(let radius) = shape else { return "point" }
      return "circle \(radius)"
    }
    let values: [String] = [
      self.text, "\(self.lowest)", "\(self.highest)", "\(self.fraction)", "\(self.bytes)",
      "\(Array(self.data))", "\(self.absent as Any)", "\(self.emptied as Any)", "\(shapes)",
      "\(self.tags.sorted())", "\(self.counts.map { "\($0.key) \($0.value)" }.sorted())",
    ]
    return values.joined(separator: ", ")
  }
}
