/// A `Codable` type with stored properties that it deliberately does not encode, such as caches.
///
/// The library rejects a command, and abandons a snapshot, if a stored property would come back
/// with another value. A type lists the properties for which that is intended:
///
/// ```swift
/// struct Catalog: Codable, PartlyEncoded {
///   static let transientFields: Set<String> = ["lastMatch"]
///   enum CodingKeys: CodingKey { case titles }
///
///   var titles: [String] = []
///   var lastMatch: Int?
/// }
/// ```
///
/// A `lazy` property needs no entry. Neither does one for which `init(from:)` computes exactly the
/// same value again, but an entry saves the comparison of its values.
public protocol PartlyEncoded {
  /// The names of the stored properties that may have other values after decoding.
  ///
  /// Replicas differ in these values, so no response and no other part of the state may depend on
  /// them. An `encode(to:)` must not read them.
  static var transientFields: Set<String> { get }
}

/// A stored property of a value, or a value of an enum's case, that must survive encoding.
struct StoredField {
  let label: String
  let value: Any

  /// The name in source code; a property wrapper is stored with an underscore before that.
  var name: String { String(self.label.trimming(prefix: "_")) }

  /// Whether the property with this label has to survive encoding.
  static func isStored(_ label: String, except transient: Set<String>) -> Bool {
    !label.hasPrefix("$__lazy_storage") && !transient.contains(label)
      && !transient.contains(String(label.trimming(prefix: "_")))
  }

  /// The fields of a value, with those of its superclasses.
  static func all(in mirror: Mirror) -> [StoredField] {
    var children = Array(sequence(first: mirror, next: \.superclassMirror).flatMap(\.children))
    if mirror.displayStyle == .enum, let values = children.first?.value {
      let tuple = Mirror(reflecting: values)
      children = tuple.displayStyle == .tuple ? Array(tuple.children) : [(nil, values)]
    }
    let transient = (mirror.subjectType as? any PartlyEncoded.Type)?.transientFields ?? []
    return children.enumerated().compactMap { index, child in
      // Synthesized code names a value without a label by its position.
      let label = child.label.flatMap { $0.hasPrefix(".") ? nil : $0 } ?? "_\(index)"
      return Self.isStored(label, except: transient) ? Self(label: label, value: child.value) : nil
    }
  }
}
