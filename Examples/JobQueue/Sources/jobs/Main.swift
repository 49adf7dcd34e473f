import Foundation
import RaftService

@main struct Jobs {
  static let help = """
    jobs serve ID DIRECTORY    runs server 1, 2 or 3 of the queue, with its data in DIRECTORY
    jobs work DIRECTORY        does jobs until it is stopped, with the results in DIRECTORY
    jobs add NAME TEXT         adds a job: to write the text in capital letters
    jobs list                  shows the jobs that are not done yet
    The variable JOB_SERVERS replaces the addresses \(servers).
    """
  static let servers = "127.0.0.1:17410,127.0.0.1:17420,127.0.0.1:17430"

  static func main() async {
    do { try await self.run(Array(CommandLine.arguments.dropFirst())) } catch {
      FileHandle.standardError.write(Data("jobs: \(error)\n".utf8))
      exit(1)
    }
  }

  static func run(_ words: [String]) async throws {
    let list = ProcessInfo.processInfo.environment["JOB_SERVERS"] ?? self.servers
    let peers = list.components(separatedBy: ",")
    let queue = try RaftClient<JobQueue>(peers)
    switch (words.first, words.count) {
    case _ where words.joined().unicodeScalars.contains("\u{FFFD}"):
      throw ClusterError(.invalid, "an argument is not valid UTF-8")
    case ("serve", 3):
      guard let id = Int(words[1]), 1...peers.count ~= id else {
        throw ClusterError(.invalid, "JOB_SERVERS has no server \(words[1])")
      }
      try await RaftServer(JobQueue(), at: peers[id - 1], in: words[2], peers: peers) {
        $0.allowsClients = true
      }.runUntilTerminated()
    case ("work", 2): try await work(for: queue, in: Results(in: words[1]))
    case ("add", 3):
      try await queue.write(Add(name: words[1], work: words[2]), within: .seconds(30))
    case ("list", 1):
      for job in try await queue.read(List()) { print(job.name, job.token == 0 ? "waits" : "runs") }
    default:
      print(self.help)
      exit(words == ["help"] ? 0 : 64)
    }
  }
}
