import RaftCommandLine
import RaftHTTP
import RaftJSON
import RaftServing

/// The subcommand that prints the readings of a device.
struct QuerySubcommand: Equatable, Sendable {
  let target: String
  let options: ClientOptions

  init(_ arguments: Arguments) throws(UsageError) {
    let (from, to) = (try arguments.required("from"), try arguments.required("to"))
    do throws(FieldError) {
      let device = arguments.operands[0].withPlainSpaces
      try Reading.check(name: device, of: "DEVICE")
      var times = try TimestampReader { arguments.value($0) }
      times.allowsEarly = true
      var parts = ["device=\(device.percentEncoded)", "time-unit=ms"]
      parts.append("from=\(try times.milliseconds(from, of: "--from"))")
      parts.append("to=\(try times.milliseconds(to, of: "--to"))")
      for name in ["value", "aggregate", "every"] {
        if let text = arguments.value(name) { parts.append("\(name)=\(text.percentEncoded)") }
      }
      self.target = "/query?" + parts.joined(separator: "&")
    } catch {
      throw arguments.error("\(error)")
    }
    self.options = try ClientOptions(arguments)
  }

  func perform() async throws(Failure) -> Report {
    try await self.options.withClient { client in
      let response = try await client.ask(.get, self.target)
      let values = try JSONDocument(response.body).root["values"]
      var rows = [["TIME", "VALUE", "NUMBER"]]
      for (name, samples) in try values.members() {
        for sample in try samples.elements() {
          rows.append([
            String(try sample[0].int64()), name, "\(try sample[1].double())",
          ])
        }
      }
      return Report(output: TextTable.aligned(rows, left: 2))
    }
  }
}
