extension ItemSource {
  /// Writes the item as indented JSON, in pieces.
  func writeJSON(to output: (String) -> Void) {
    var (text, closers, isFirst) = ("", [Character](), true)
    // With unlimited indentation, the length would be quadratic in the depth.
    func breakLine() { text += "\n" + String(repeating: "  ", count: min(closers.count, 40)) }
    self.walk { step in
      if text.utf8.count > 1 << 16 { output(exchange(&text, with: "")) }
      guard case .value(let position, let key) = step else {
        let closer = closers.removeLast()
        if !isFirst { breakLine() }
        text.append(closer)
        isFirst = false
        return true
      }
      if !isFirst { text += "," }
      if !closers.isEmpty { breakLine() }
      if !key.isEmpty { text += self.json(ofScalarAt: key.lowerBound) + ": " }
      isFirst = ItemLayout.isContainer(self.first(at: position))
      if isFirst {
        let isMap = self.first(at: position) == ItemLayout.map
        text += isMap ? "{" : "["
        closers.append(isMap ? "}" : "]")
      } else {
        text += self.json(ofScalarAt: position)
      }
      return true
    }
    output(text + "\n")
  }

  private func json(ofScalarAt position: Int) -> String {
    if let text = self.content(of: ItemLayout.text, at: position) { return Self.quoted(text) }
    if let data = self.data(at: position) { return "\"\(Self.base64(data))\"" }
    if let bytes = self.content(of: ItemLayout.byteString, at: position) {
      return "[\(bytes.lazy.map { String($0) }.joined(separator: ", "))]"
    }
    if ItemLayout.nilLevel(self.first(at: position)) != nil { return "null" }
    let text = self.text(ofScalarAt: position, upTo: self.end)
    // A NaN with a payload is described as `nan(0x1)`.
    if text.prefix(while: { $0 != "(" }).hasSuffix("nan") { return "\"NaN\"" }
    return text.hasSuffix("inf") ? "\"\(text.dropLast(3))Infinity\"" : text
  }

  private static func quoted(_ bytes: ArraySlice<UInt8>) -> String {
    var text = "\""
    for scalar in String(decoding: bytes, as: UTF8.self).unicodeScalars {
      switch scalar.value {
      case 0x22, 0x5C, 0x09, 0x0A, 0x0D: text += scalar.escaped(asASCII: true)
      // What a client wrote must neither control the terminal nor change the direction of the text.
      case ..<0x20, 0x7F...0x9F, 0x2028...0x202E, 0x2066...0x2069:
        text += "\\u" + String(0x10000 + scalar.value, radix: 16).dropFirst()
      default: text.unicodeScalars.append(scalar)
      }
    }
    return text + "\""
  }

  private static func base64(_ bytes: ArraySlice<UInt8>) -> String {
    let digits = Array("ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/".utf8)
    var text: [UInt8] = []
    for start in stride(from: bytes.startIndex, to: bytes.endIndex, by: 3) {
      let group = bytes[start...].prefix(3)
      let bits = group.reduce(0) { $0 << 8 | Int($1) } << (24 - 8 * group.count)
      for slot in 0..<4 {
        text.append(slot <= group.count ? digits[bits >> (18 - 6 * slot) & 63] : UInt8(ascii: "="))
      }
    }
    return String(decoding: text, as: UTF8.self)
  }
}
