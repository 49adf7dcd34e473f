extension TableForm {
  /// How the table is understood, in lines for people.
  func summary(_ encoding: String, _ options: ReadingOptions) -> [String] {
    let separators: [UInt8: String] = [
      UInt8(ascii: ","): "commas", UInt8(ascii: ";"): "semicolons", UInt8(ascii: "\t"): "tabs",
      UInt8(ascii: "|"): "bars", UInt8(ascii: " "): "spaces",
    ]
    let cells = self.head.cells
    let zone =
      switch self.head.time.times.zone ?? .utc {
      case .offset(0): "UTC"
      case .offset(let seconds): "UTC\(seconds < 0 ? "" : "+")\(Double(seconds) / 3600) hours"
      case .named(let name): name
      }
    func names(_ indices: [Int]) -> String { indices.map { cells[$0] }.joined(separator: " and ") }
    let times = names(self.head.time.indices)
    let naming = self.head.quantity.isEmpty ? "" : ", named by \(names(self.head.quantity))"
    let values = self.head.values.map { column in
      (column.name ?? cells[column.index]) + naming
        + (self.truths.contains(column.index) ? " (true is 1, false is 0)" : "")
    }
    return [
      "text: \(encoding), separated by \(separators[self.separator] ?? ""), with the head in row "
        + "\(self.headRow)",
      "device: \(self.head.device.isEmpty ? options.device ?? "" : "column \(names(self.head.device))")",
      "time: column \(times); without an offset it is in \(zone)",
      "values: \(values.joined(separator: ", "))",
    ]
  }
}
