/// The result of a subcommand.
package struct Report: Equatable, Sendable {
  /// The text for standard output, with its line breaks.
  package var output: String
  /// One line for standard error; `nil` for none.
  package var note: String?
  /// The exit status.
  package var code: ExitCode

  /// Creates a report.
  package init(output: String = "", note: String? = nil, code: ExitCode = .done) {
    self.output = output
    self.note = note
    self.code = code
  }
}

/// How a program prints its results.
package enum OutputFormat: String, CaseIterable, Sendable {
  case text
  case json
}

extension Help.Option {
  /// The option that chooses an ``OutputFormat``.
  package static let format = Self("format", "text|json", "The output format. Default: text.")
}
