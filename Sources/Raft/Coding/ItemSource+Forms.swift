extension ItemSource {
  /// The item as the releases 0.1.0 and 0.2.0 write it.
  ///
  /// - Throws: ``CodingFault`` if they cannot read such a value.
  func releasedForm() throws -> [UInt8] {
    var item: [UInt8] = []
    var depth = 0
    func fault(_ what: String) -> CodingFault { CodingFault("release 0.2.0 has no \(what)") }
    try self.walk { step in
      guard case .value(let position, let key) = step else {
        item.append(ItemLayout.end)
        depth -= 1
        return true
      }
      let (first, data) = (self.first(at: position), self.data(at: position))
      guard depth + (data?.isEmpty == false ? 1 : 0) <= ItemLayout.depthMax else {
        throw fault("values that are nested more than \(ItemLayout.depthMax) levels deep")
      }
      guard !ItemLayout.isWide(first) else { throw fault("numbers of 128 bits") }
      item += self.bytes[key]
      if ItemLayout.isContainer(first) {
        item.append(first)
        depth += 1
      } else if let data {
        item.appendArray(of: data)
      } else if ItemLayout.nilLevel(first) != nil {
        item.append(ItemLayout.null)
      } else {
        item += self.bytes[position..<self.end(ofItemAt: position)]
      }
      return true
    }
    return item
  }

  /// The item on one line, similar to JSON; what lies behind its first `byteLimit` bytes is `…`.
  func text(byteLimit: Int) -> String {
    let limit = self.start + min(byteLimit, self.end - self.start)
    var text = ""
    var closers: [Character] = []
    var isFirst = true
    var isCut = false
    self.walk { step in
      guard case .value(let position, let key) = step else {
        text.append(closers.removeLast())
        isFirst = false
        return true
      }
      if !isFirst { text += ", " }
      isCut = position >= limit
      guard !isCut else { return false }
      if !key.isEmpty { text += self.text(ofScalarAt: key.lowerBound, upTo: limit) + ": " }
      isFirst = ItemLayout.isContainer(self.first(at: position))
      if isFirst {
        let isMap = self.first(at: position) == ItemLayout.map
        text += isMap ? "{" : "["
        closers.append(isMap ? "}" : "]")
      } else {
        text += self.text(ofScalarAt: position, upTo: limit)
        isCut = self.end(ofItemAt: position) > limit
      }
      return !isCut
    }
    return isCut ? text + "…" : text
  }

  func text(ofScalarAt position: Int, upTo limit: Int) -> String {
    func shown(_ bytes: ArraySlice<UInt8>) -> ArraySlice<UInt8> {
      bytes.prefix(max(0, limit - bytes.startIndex))
    }
    if let text = self.content(of: ItemLayout.text, at: position) {
      let scalars = String(decoding: shown(text), as: UTF8.self).unicodeScalars
      // What a client wrote must not control the terminal.
      return
        "\"\(scalars.lazy.map { $0.escaped(asASCII: !$0.properties.isGraphemeBase) }.joined(separator: ""))\""
    }
    if let bytes = self.data(at: position) ?? self.content(of: ItemLayout.byteString, at: position)
    {
      let digits = shown(bytes).lazy.map { ($0 < 16 ? "0" : "") + String($0, radix: 16) }
      return "h'\(digits.joined(separator: ""))'"
    }
    let bits = self.bits(at: position)
    switch self.first(at: position) {
    case ..<ItemLayout.negative: return "\(bits)"
    case ..<ItemLayout.byteString: return "\(~Int128(bits))"
    case ItemLayout.wideNatural: return "\(self.wideBits(at: position))"
    case ItemLayout.wideNegative: return "\(~Int128(clamping: self.wideBits(at: position)))"
    case ItemLayout.float: return "\(Float(bitPattern: UInt32(bits)))"
    case ItemLayout.double: return "\(Double(bitPattern: bits))"
    case ItemLayout.yes: return "true"
    case ItemLayout.no: return "false"
    case ItemLayout.null: return "null"
    default: return (0..<bits).reduce("null") { text, _ in "some(\(text))" }
    }
  }
}
