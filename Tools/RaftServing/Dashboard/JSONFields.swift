import RaftJSON

/// A JSON object that is written as a dictionary literal of any writable values.
struct JSONFields: JSONWritable, ExpressibleByDictionaryLiteral {
  private let members: [(String, any JSONWritable)]

  init(dictionaryLiteral members: (String, any JSONWritable)...) { self.members = members }

  func write(to writer: inout JSONWriter) {
    writer.object { writer in
      for (name, value) in self.members { writer.member(name, value) }
    }
  }
}

extension Double {
  /// The number with six decimals at most.
  var json: JSONNumber { JSONNumber((self * 1e6).rounded() / 1e6) ?? JSONNumber(0) }
}

extension Duration {
  /// The number of seconds.
  var json: JSONNumber { (self / .seconds(1)).json }
}
