import Foundation
import Hummingbird
import RaftService
import ServiceLifecycle

/// Responds with server-sent events: those after `Last-Event-ID`, or else those from now on.
func streamEvents(of server: RaftServer<Notebook>, for request: Request, context: NotesContext)
  async throws -> Response
{
  let start = try await startPosition(of: request, at: server)
  let body = ResponseBody { writer in
    try await withGracefulShutdownHandler {
      try await request.body.consumeWithCancellationOnInboundClose { body in
        // An unread body would hide the end of the connection.
        for try await _ in body {}
        // An ID without data is no event, but lets a client resume before it has seen one.
        try await writer.write(ByteBuffer(string: "id: \(start)\n\n"))
        do {
          for try await (event, position) in server.events(after: start) {
            try await writer.write(ByteBuffer(string: "id: \(position)\ndata: \(json(event))\n\n"))
          }
        } catch let error as ClusterError {
          let reason = try json(error.description)
          try await writer.write(ByteBuffer(string: "event: failure\ndata: \(reason)\n\n"))
        }
      }
      try await writer.finish(nil)
    } onGracefulShutdown: {
      // This also ends the stream of a client that has stopped reading.
      context.channel.close(promise: nil)
    }
  }
  return Response(
    status: .ok, headers: [.contentType: "text/event-stream", .cacheControl: "no-store"], body: body
  )
}

/// Checks the position before the response begins, since a client reconnects after any status 200.
private func startPosition(of request: Request, at server: RaftServer<Notebook>) async throws
  -> EventPosition
{
  guard let id = request.headers[.init("Last-Event-ID")!] else {
    return try await server.eventPosition()
  }
  guard let position = EventPosition(id) else {
    throw HTTPError(.badRequest, message: "Last-Event-ID is not the ID of an event")
  }
  if try await position != server.eventPosition() {
    // This does not wait: either an event follows, or it throws `eventsLost`.
    _ = try await server.events(after: position).first { _ in true }
  }
  return position
}

/// JSON escapes line breaks, so user text cannot add fields or events to the stream.
private func json(_ value: some Encodable) throws -> String {
  let encoder = JSONEncoder()
  encoder.outputFormatting = .sortedKeys
  return String(decoding: try encoder.encode(value), as: UTF8.self)
}
