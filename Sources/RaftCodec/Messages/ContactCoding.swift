public import RaftEngine

extension ByteWriter {
  /// Writes the message header.
  ///
  /// The layout is the same in all protocol versions, so a node can always name the sender that it
  /// rejects, and the reason.
  public mutating func write(_ contact: Contact) {
    self.write(contact.protocolVersion)
    self.write(contact.group)
    self.write(contact.cluster)
    self.write(contact.sender)
    self.write(contact.senderIncarnation)
    self.write(contact.receiver)
    self.write(contact.receiverIncarnation)
  }
}

extension ByteReader {
  /// Reads the message header of any protocol version.
  public mutating func readContact() throws(CodecError) -> Contact {
    Contact(
      protocolVersion: try self.readUInt32("the protocol's version"),
      group: try self.readUInt64("a group's number"), cluster: try self.readOptionalClusterID(),
      sender: try self.readNodeID(), senderIncarnation: try self.readOptionalIncarnation(),
      receiver: try self.readNodeID(), receiverIncarnation: try self.readOptionalIncarnation())
  }
}
