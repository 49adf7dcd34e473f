/// Curves; by default of times in microseconds, on a logarithmic scale.
package struct Chart: Sendable {
  /// One line of a chart.
  package struct Curve: Sendable {
    /// What stands after its last value.
    package var name: String
    /// Its heights, from left to right.
    package let values: [Double]
    /// Where each value stands, counted in labels from the first one; `nil`: one at each label.
    package var indices: [Double]?
    /// What stands at each value.
    package var notes: [String]
    /// The number of its color; `nil` for its index among the curves.
    package var color: Int?
    /// Whether the line has gaps.
    package var isDashed: Bool

    /// Creates a curve.
    package init(
      name: String = "", values: [Double], indices: [Double]? = nil, notes: [String] = [],
      color: Int? = nil, isDashed: Bool = false
    ) {
      self.name = name
      self.values = values
      self.indices = indices
      self.notes = notes
      self.color = color
      self.isDashed = isDashed
    }
  }

  /// Wide enough for the names behind the curves.
  package static let width = 640
  /// The height of one chart.
  package static let height = 400
  private static let colors = ["#1f77b4", "#d62728", "#888", "#2ca02c", "#9467bd"]

  /// What stands above the chart.
  package let title: String
  /// What the labels mean.
  package let axis: String
  /// The labels of the points, from left to right.
  package let labels: [String]
  /// The lines.
  package let curves: [Curve]
  /// Where the scale begins: a power of ten.
  package var bottom: Double
  /// What follows the numbers of the scale.
  package var unit: String
  /// Whether the scale is linear instead, and begins at zero.
  package var isLinear: Bool

  /// Creates a chart.
  package init(
    title: String, axis: String, labels: [String], curves: [Curve], bottom: Double = 0.1,
    unit: String = " us", isLinear: Bool = false
  ) {
    self.title = title
    self.axis = axis
    self.labels = labels
    self.curves = curves
    self.bottom = bottom
    self.unit = unit
    self.isLinear = isLinear
  }

  /// From zero to at least this value, in up to six steps of 1, 2 or 5 times a power of ten.
  package static func marks(through most: Double) -> [Double] {
    var (step, factors) = (0.1, [2.0, 2.5, 2.0])
    while step * 6 < most {
      step *= factors[0]
      factors.append(factors.removeFirst())
    }
    return (0...Int(max(1, (most / step).rounded(.up)))).map { Double($0) * step }
  }

  /// A mark as text, with a decimal only if it has one.
  package static func label(_ mark: Double) -> String {
    let tenths = Int((mark * 10).rounded())
    return tenths.isMultiple(of: 10) ? "\(tenths / 10)" : "\(tenths / 10).\(tenths % 10)"
  }

  /// Charts, one below the other.
  package static func svg(_ charts: [Chart]) -> String {
    let height = Self.height * charts.count
    var text = """
      <svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 \(Self.width) \(height)" \
      font-family="sans-serif" font-size="12">
      <rect width="\(Self.width)" height="\(height)" fill="white"/>

      """
    for (index, chart) in charts.enumerated() {
      text += "<g transform=\"translate(0 \(index * Self.height))\">\n\(chart.content)</g>\n"
    }
    return text + "</svg>\n"
  }

  /// How many tens there are between bottom and top.
  private var decades: Int {
    var (top, count) = (self.bottom * 10, 1)
    while let most = self.curves.flatMap(\.values).max(), top < most {
      top *= 10
      count += 1
    }
    return count
  }

  /// The values that get a horizontal line.
  private var marks: [Double] {
    guard !self.isLinear else {
      return Self.marks(through: self.curves.flatMap(\.values).max() ?? 0)
    }
    return Array(sequence(first: self.bottom) { $0 * 10 }.prefix(self.decades + 1))
  }

  private var content: String {
    var text = "<text x=\"60\" y=\"24\" font-size=\"15\">\(self.title)</text>\n"
    for (number, mark) in self.marks.enumerated() {
      let y = self.isLinear ? self.y(mark) : self.y(decade: Double(number))
      text += """
        <line x1="60" x2="500" y1="\(y)" y2="\(y)" stroke="#ddd"/>
        <text x="52" y="\(y + 4)" text-anchor="end">\(Self.label(mark))\(self.unit)</text>

        """
    }
    for (index, label) in self.labels.enumerated() {
      text += """
        <text x="\(self.x(Double(index)))" y="372" text-anchor="middle">\(label)</text>

        """
    }
    text += "<text x=\"280\" y=\"392\" text-anchor=\"middle\">\(self.axis)</text>\n"
    // From the lowest end upwards, so that a name can move above the one before it.
    var floor = Int.max
    for (index, curve) in self.curves.enumerated()
      .sorted(by: { $0.element.values.last ?? 0 < $1.element.values.last ?? 0 })
    {
      guard let last = curve.values.last else { continue }
      floor = min(self.y(last) + 4, floor - 13)
      let color = Self.colors[(curve.color ?? index) % Self.colors.count]
      text += self.line(curve, color, nameAt: floor)
    }
    return text
  }

  private func x(_ index: Double) -> Int {
    80 + Int(index * 400 / Double(max(1, self.labels.count - 1)))
  }

  private func y(decade: Double) -> Int { 350 - Int(decade * 300 / Double(self.decades)) }

  private func y(_ figure: Double) -> Int {
    if self.isLinear { return 350 - Int(figure * 300 / (self.marks.last ?? 1)) }
    var value = max(figure, self.bottom)
    var decade = 0.0
    while value >= 10 * self.bottom {
      value /= 10
      decade += 1
    }
    // Between two powers of ten, straight pieces are near enough to the logarithm.
    let steps = [(1.0, 0.0), (2, 0.301), (3, 0.477), (5, 0.699), (7, 0.845), (10, 1)]
    let part = value / self.bottom
    for (low, high) in zip(steps, steps.dropFirst()) where part <= high.0 {
      decade += low.1 + (high.1 - low.1) * (part - low.0) / (high.0 - low.0)
      break
    }
    return self.y(decade: decade)
  }

  private func line(_ curve: Curve, _ color: String, nameAt nameY: Int) -> String {
    let indices = curve.indices ?? curve.values.indices.map(Double.init)
    let points = zip(indices, curve.values).map { (x: self.x($0), y: self.y($1)) }
    guard let last = points.last else { return "" }
    let notes = zip(points, curve.notes).map { point, note in
      """
      <text x="\(point.x)" y="\(point.y - 6)" font-size="9" text-anchor="middle" fill="\(color)">\
      \(note)</text>

      """
    }
    return notes.joined() + """
      <polyline points="\(points.map { "\($0.x),\($0.y)" }.joined(separator: " "))" fill="none" \
      stroke="\(color)" \
      stroke-width="2"\(curve.isDashed ? " stroke-dasharray=\"4 3\"" : "")/>
      <text x="\(last.x + 8)" y="\(nameY)" fill="\(color)">\
      \(curve.name)</text>

      """
  }
}
