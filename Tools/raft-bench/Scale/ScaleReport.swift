import RaftCommandLine
import RaftJSON
import RaftServing

/// The figures of `raft-bench scale`: for each case those of both sizes, and their ratios.
struct ScaleReport {
  /// The figures of one subject and store; both sizes have the same names in the same order.
  struct Comparison {
    let name: String
    let usual: Figures
    let larger: Figures

    /// Each figure of the larger size, divided by that of the usual one.
    var ratios: Figures { zip(self.usual, self.larger).map { ($0.name, $1.value / $0.value) } }
  }

  var comparisons: [Comparison] = []

  /// A table for each comparison, with a row for each figure.
  var text: String {
    let tables = self.comparisons.map { comparison in
      let rows = comparison.ratios.enumerated().map { index, ratio in
        [
          ratio.name, "\(Figure(comparison.usual[index].value))",
          "\(Figure(comparison.larger[index].value))",
          ratio.value.isFinite ? "\(Figure(ratio.value))" : "-",
        ]
      }
      return TextTable.aligned([[comparison.name, "usual", "larger", "ratio"]] + rows, left: 1)
    }
    return tables.joined(separator: "\n")
  }

  /// A line for each comparison.
  var json: String {
    let lines = self.comparisons.map { comparison in
      JSONWriter.line { writer in
        writer.member("case", comparison.name)
        let parts: [(String, Figures)] = [
          ("usual", comparison.usual), ("larger", comparison.larger), ("ratio", comparison.ratios),
        ]
        for (part, figures) in parts {
          writer.name(part)
          writer.object { for (name, value) in figures { $0.member(name, Figure(value)) } }
        }
      }
    }
    return lines.joined()
  }
}
