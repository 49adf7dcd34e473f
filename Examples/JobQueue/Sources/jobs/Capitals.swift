/// The work of this example: writes a text in capital letters, a word in a tenth of a second.
func capitalize(_ job: Job, in results: Results) async throws {
  guard try results.begin(job.name, token: job.token) else {
    return print("\(job.name) was done by a worker that could not report it")
  }
  var words: [String] = []
  for word in job.work.split(separator: " ") {
    try await ContinuousClock().sleep(for: .milliseconds(100))
    words.append(word.uppercased())
  }
  try results.finish(job.name, token: job.token, with: words.joined(separator: " "))
  print("\(job.name) is done with token \(job.token)")
}
