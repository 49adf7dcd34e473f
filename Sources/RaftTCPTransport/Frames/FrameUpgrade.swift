internal import Raft
internal import RaftConcurrency
internal import RaftHTTP
internal import RaftHTTPTransport
internal import RaftSockets

/// The HTTP/1.1 upgrade to binary frames (RFC 9110 §7.8).
///
/// A server that does not support frames rejects the request like any unknown one, and gets
/// messages as JSON.
enum FrameUpgrade {
  /// The protocol's name in the field `Upgrade`.
  static let name = "raft-frames"
  static let path = "/frames"
  /// The field with the longest body of a frame that the server accepts.
  static let bytesMaxField = "Raft-Frame-Bytes-Max"
  /// The field by which a client asks for the member's status in responses to appends; other
  /// clients cannot read it.
  static let statusField = "Raft-Accept-Status"
  /// The same for the room on the member's disk.
  static let roomField = "Raft-Accept-Room"

  /// The field by which a `RaftClient` asks for frames that carry only its calls.
  static let clientField = "Raft-Client"

  /// The result of the request.
  enum Outcome {
    case accepted(frameBytesMax: Int)
    /// The server does not support frames.
    case unknown
    /// The response is invalid.
    case rejected(String)
  }

  /// The bytes of the request; that of a `RaftClient` has no contact.
  static func request(to address: SocketAddress, from contact: Contact?) -> [UInt8] {
    let path = contact == nil ? ServiceRoute.clientPath : self.path
    var text = "GET \(path) HTTP/1.1\r\nHost: \(address)\r\nConnection: Upgrade\r\n"
    text += "Upgrade: \(self.name)\r\n\(self.statusField): 1\r\n\(self.roomField): 1\r\n"
    for field in contact?.headers ?? [self.clientField: "1"] {
      text += "\(field.name): \(field.value)\r\n"
    }
    return Array("\(text)\r\n".utf8)
  }

  /// The head of the server's response, as it arrives.
  struct Reply {
    private var head: [UInt8] = []
    private static let bytesMax = 16 << 10
    private static let noHTTP = "its response to the request for frames is not HTTP"

    /// Reads bytes up to the end of the head; `nil` if the head is not complete.
    mutating func read(_ input: UnsafeRawBufferPointer, _ offset: inout Int) -> Outcome? {
      while offset < input.count {
        self.head.append(input[offset])
        offset += 1
        guard self.head.last == UInt8(ascii: "\n") else { continue }
        if self.head.suffix(4).elementsEqual("\r\n\r\n".utf8) { return self.outcome }
      }
      return self.head.count < Self.bytesMax
        ? nil : .rejected(Self.noHTTP)
    }

    private var outcome: Outcome {
      let lines = String(decoding: self.head, as: UTF8.self).split(separator: "\r\n")
      let words = lines.first?.split(separator: " ") ?? []
      guard words.count >= 2, words[0].hasPrefix("HTTP/1."), let status = Int(words[1]) else {
        return .rejected(Self.noHTTP)
      }
      guard status != 403 else {
        return .rejected("it does not accept this server's certificate: its log says why")
      }
      guard status != 426 else { return .rejected("it accepts only encrypted connections") }
      guard status == 101 else {
        return status < 500 || status == 501
          ? .unknown : .rejected("it responded to the request for frames with HTTP \(status)")
      }
      for line in lines.dropFirst() {
        let parts = line.split(separator: ":", maxSplits: 1)
        guard parts.count == 2, parts[0].lowercased() == FrameUpgrade.bytesMaxField.lowercased(),
          let count = Int(parts[1].filter { $0 != " " }), count > 0
        else { continue }
        return .accepted(frameBytesMax: count)
      }
      return .rejected("its response does not state the longest frame")
    }
  }
}

extension FrameUpgrade {
  /// The upgrade that a raft port offers.
  static func offer(at port: PortContext) -> Upgrade {
    Upgrade(to: self.name) { request, connection in
      let fields = HTTPHeaders([.init(name: self.bytesMaxField, value: "\(port.frameBytesMax)")])
      // The port has checked the certificate as for a call at this path.
      if request.path == ServiceRoute.clientPath, request.headers[self.clientField] != nil,
        port.clientsLeft.withLock({ $0 > 0 })
      {
        let service = FrameService(connection, ofClient: request.identity?.application, at: port)
        return .accepted(service, fields)
      }
      guard request.path == self.path else { return .rejected(.text("not found", .notFound)) }
      let contact: Contact
      do throws(MessageFault) {
        contact = try Contact(request.headers)
      } catch {
        port.report(connection.peer, "a client", error.reason)
        return .rejected(.text("\(error.reason)\n", .badRequest))
      }
      if let objection = contact.rejectionReason(to: request.identity) {
        port.report(connection.peer, "a client", objection)
        return .rejected(.text("\(objection)\n", .forbidden))
      }
      let service = FrameService(connection, from: contact, at: port)
      service.sendsStatus = !request.headers.values(named: self.statusField).isEmpty
      service.sendsRoom = !request.headers.values(named: self.roomField).isEmpty
      return .accepted(service, fields)
    }
  }
}
