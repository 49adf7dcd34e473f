import Foundation

/// The program; `jobs help` says what it does.
@main struct Jobs {
  private static let help = """
    jobs serve ID DIRECTORY    runs server 1, 2 or 3 of the queue, with its data in DIRECTORY
    jobs work DIRECTORY        does jobs until it is stopped, with the results in DIRECTORY
    jobs add NAME TEXT         adds a job: to write the text in capital letters
    jobs list                  shows the jobs that are not done yet

    The variable JOB_SERVERS has the addresses of the servers, by default
    127.0.0.1:17410,127.0.0.1:17420,127.0.0.1:17430. Each also uses the next port.
    """

  static func main() async {
    do {
      try await self.run(Array(CommandLine.arguments.dropFirst()))
    } catch {
      FileHandle.standardError.write(Data("jobs: \(error)\n".utf8))
      exit(1)
    }
  }

  private static func run(_ arguments: [String]) async throws {
    guard !arguments.contains(where: { $0.unicodeScalars.contains("\u{FFFD}") }) else {
      throw QueueClient.Failure.refused("an argument is not valid UTF-8")
    }
    let cluster = try Cluster(
      parsing: ProcessInfo.processInfo.environment["JOB_SERVERS"]
        ?? "127.0.0.1:17410,127.0.0.1:17420,127.0.0.1:17430")
    switch (arguments.first, arguments.count) {
    case ("serve", 3):
      guard let number = Int(arguments[1]), 1...cluster.servers.count ~= number else {
        throw QueueClient.Failure.refused("JOB_SERVERS has no server \(arguments[1])")
      }
      try await serve(number, of: cluster, in: arguments[2])
    case ("work", 2):
      let results = try Results(in: arguments[1])
      try await Worker(queue: QueueClient(of: cluster)).run { job in
        try await capitalize(job, in: results)
      }
    case ("add", 3):
      let response = try await QueueClient(of: cluster).send(
        .add(name: arguments[1], work: arguments[2]))
      guard response == .done else { throw QueueClient.Failure.refused("the queue is full") }
    case ("list", 1):
      for job in try await QueueClient(of: cluster).jobs() {
        print(job.name, job.lease.map { "is with worker \($0.worker)" } ?? "waits")
      }
    case ("help", 1):
      print(Self.help)
    default:
      print(Self.help)
      exit(64)
    }
  }
}
