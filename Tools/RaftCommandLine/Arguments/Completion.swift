/// A shell that can complete the subcommands and options of a program.
package enum Shell: String, CaseIterable, Sendable {
  case bash, zsh
}

extension Command {
  /// The script that makes a shell complete the program's words, and otherwise the names of files.
  package static func completion(for shell: Shell) -> String {
    let function = "_" + String(self.program.map { $0 == "-" ? "_" : $0 })
    return switch shell {
    case .bash:
      """
      \(function)() {
        local line="${COMP_WORDS[*]:1:COMP_CWORD-1} " word=${COMP_WORDS[COMP_CWORD]} choices=
      \(self.choosing)
        COMPREPLY=($(compgen -W "$choices" -- "$word"))
      }
      complete -o default -F \(function) \(self.program)

      """
    case .zsh:
      """
      #compdef \(self.program)
      \(function)() {
        local line="${words[2,CURRENT-1]} " word=${words[CURRENT]} choices=
      \(self.choosing)
        compadd -- ${=choices} || _files
      }
      compdef \(function) \(self.program)

      """
    }
  }

  /// Sets `choices` for the `word` that follows the words in `line`; both shells read it alike.
  private static var choosing: String {
    func cases(_ rows: [(pattern: String, choices: [String])]) -> String {
      var seen: Set<String> = []
      let lines = rows.filter { seen.insert($0.pattern).inserted }.map {
        "      \($0.pattern)) choices=\"\($0.choices.joined(separator: " "))\" ;;\n"
      }
      return "    case $line in\n\(lines.joined())    esac"
    }
    func words(after first: [String]) -> [String] {
      let next = self.subcommands.filter { $0.words.starts(with: first) }
        .compactMap { $0.words.dropFirst(first.count).first }
      return Set(next).sorted()
    }
    let options = self.subcommands.map {
      ("\"\($0.name) \"*", $0.help.options.map { "--\($0.name)" } + ["--help"])
    }
    let values = self.subcommands.flatMap(\.help.options).compactMap { option in
      option.value.flatMap {
        $0.contains("|")
          ? ("*\" --\(option.name) \"", $0.split(separator: "|").map(String.init)) : nil
      }
    }
    let groups = self.subcommands.filter { $0.words.count > 1 }.map {
      ("\"\($0.words[0]) \"", words(after: [$0.words[0]]))
    }
    return """
        if [[ $word == -* ]]; then
      \(cases(options + [("*", ["--help", "--version"])]))
        else
      \(cases([("\" \"", words(after: []))] + groups + values))
        fi
      """
  }
}
