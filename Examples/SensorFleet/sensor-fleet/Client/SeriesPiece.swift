import RaftHTTP
import RaftJSON

/// A part of what a device measured.
struct SeriesPiece {
  /// One number.
  struct Sample {
    let time: Int64
    let name: String
    let value: Double
  }

  /// The numbers in the order of their times, and those with one timestamp by their names.
  let samples: [Sample]
  /// The time at which the next part begins; `nil` at the end.
  let next: Int64?

  /// Parses the response to a query.
  init(_ body: [UInt8]) throws(JSONError) {
    let root = try JSONDocument(body).root
    var samples: [Sample] = []
    for (name, list) in try root["values"].members() {
      for sample in try list.elements() {
        samples.append(
          Sample(time: try sample[0].int64(), name: name, value: try sample[1].double()))
      }
    }
    self.samples = samples.sorted { ($0.time, $0.name) < ($1.time, $1.name) }
    self.next = try root.optional("next")?.int64()
  }
}

extension FleetClient {
  /// How many samples of each value are read at once.
  private static let pieceLength = 5000

  /// What a device measured from a given time on, or the beginning of it.
  func piece(
    of device: String, from start: Int64, upTo end: Int64
  ) async throws(ClientError) -> SeriesPiece {
    let response = try await self.ask(
      .get,
      "/query?device=\(device.percentEncoded)&time-unit=ms&from=\(start)&to=\(end)"
        + "&limit=\(Self.pieceLength)")
    do throws(JSONError) {
      return try SeriesPiece(response.body)
    } catch {
      throw .rejected("the response cannot be parsed: \(error)")
    }
  }
}
