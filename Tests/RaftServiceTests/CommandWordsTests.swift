import RaftService
import Testing

@Suite("The command of an upload as text")
struct CommandWordsTests {
  @Test(
    "A line is split as a shell splits it",
    arguments: [
      (" rclone  copyto\t%p b:%f\r\n", ["rclone", "copyto", "%p", "b:%f"]),
      (#"'/my tools/put' "a b"c '' "it's""#, ["/my tools/put", "a bc", "", "it's"]),
      (#"sh -c 'gzip < "$1" | put' sh %p"#, ["sh", "-c", #"gzip < "$1" | put"#, "sh", "%p"]),
      (#"put a\ b "\"\$1\" \n" '\' \|"#, ["put", "a b", #""$1" \n"#, #"\"#, "|"]),
      (#"put "\$a\`" \$b\` '$c`' "\\"'$'"#, ["put", "$a`", "$b`", "$c`", #"\$"#]),
      ("put \\\n  %p a~ --b=c '\u{301}'", ["put", "%p", "a~", "--b=c", "\u{301}"]),
    ])
  func split(line: String, words: [String]) throws {
    #expect(try CommandWords.split(line) == words)
  }

  @Test(
    "A wrong command is rejected with the cause, and without its secrets",
    arguments: [
      (" ", "is empty"), ("'' %p", "is empty"), ("put hunter2 %f", "lacks %p"),
      ("put hunter2 %%p", "lacks %p"), ("put %p hunter2%2F", "argument 2 has an unknown"),
      ("put %p hunter2%", "argument 2 has an unknown"), ("%p hunter2", "program has a placeholder"),
      ("put %p hunter2\0", "NUL"), ("put %p 'hunter2", "' that is not closed"),
      ("\"put hunter2 %p\"", "whole command is in quotes"),
      (" 'put hunter2 %p' ", "whole command is in quotes"),
      ("gzip %p | put hunter2", "'|' outside quotes: use a script, or sh -c"),
      ("true && put %p hunter2", "'&'"), ("put %p hunter2 2>log", "'>'"),
      ("put %p; hunter2", "';'"), ("put %p ~/hunter2", "'~'"),
      ("put %p $hunter2/%f", "its '$': use a script"),
      (#"put %p "$hunter2/%f""#, "its '$': use a script"),
      (#"put %p "'${hunter2}'""#, "its '$': use a script"),
      (#"put %p "\\$hunter2""#, #"for the character itself, write \$"#),
      ("put %p `hunter2`/%f", "its '`': use a script"),
      (#"put %p "`hunter2`/%f""#, "its '`': use a script"),
      ("KEY=hunter2 put %p", "the variable that it sets"),
    ])
  func mistakes(line: String, cause: String) throws {
    let error: ClusterError = try #require(throws: ClusterError.self) {
      try BackupUpload(commandLine: line)
    }
    #expect(error.message.contains(cause))
    #expect(!"\(error)".contains("hunter2"))
  }

  @Test("A printed schedule names the program, and not its arguments")
  func printing() throws {
    var schedule: BackupSchedule = BackupSchedule(in: "/b")
    schedule.upload = try BackupUpload(command: ["put", "--key=hunter2", "%p"])
    var text: String = "\(schedule) \(String(reflecting: schedule))"
    dump(schedule, to: &text)
    #expect(text.contains("an upload by 'put'"))
    #expect(!text.contains("hunter2"))
  }
}
