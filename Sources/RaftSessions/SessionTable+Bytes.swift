// Discarding a response keeps its serial, so it changes the response to a retry but never what is
// applied. Replicas therefore need not agree on sizes, which depend on the build and the platform.
extension SessionTable {
  /// The bytes of large responses in one session.
  static var sessionBytesMax: Int { 16 << 20 }
  /// The bytes of all large responses.
  static var bytesMax: Int { 64 << 20 }
  /// Responses up to this size are limited by their number alone.
  @inlinable static var smallBytesMax: Int { 128 }

  /// Says whether the limits hold from now on, also for responses that are kept already.
  @usableFromInline
  mutating func setLimited(_ isLimited: Bool) {
    self.isLimited = isLimited
    guard isLimited else { return }
    for position in self.large { self.trim(position.session) }
    self.trimAll()
  }

  /// Notes a large response that was added, and discards others if it needs their room.
  @usableFromInline
  mutating func noteLarge(_ serial: UInt64, of id: UInt64) {
    self.large.append((id, serial))
    if self.isLimited {
      self.trim(id)
      self.trimAll()
    }
    if self.large.endIndex > 2 * self.usage.large + 1024 {
      let kept = self.large.filter { self.position(ofLarge: $0.serial, in: $0.session) != nil }
      self.large = ArraySlice(kept)
    }
  }

  /// Keeps the newest responses of a session that fit its limit.
  private mutating func trim(_ id: UInt64) {
    var room = Self.sessionBytesMax
    for response in (self.parts[Self.part(of: id)][id]?.responses ?? []).reversed() {
      if response.bytes <= room {
        room -= response.bytes
      } else {
        self.discard(response.serial, of: id)
      }
    }
  }

  private mutating func trimAll() {
    while self.usage.bytes > Self.bytesMax, let oldest = self.large.popFirst() {
      self.discard(oldest.serial, of: oldest.session)
    }
  }

  private func position(ofLarge serial: UInt64, in id: UInt64) -> Int? {
    self.parts[Self.part(of: id)][id]?.responses.firstIndex { $0.serial == serial && $0.bytes > 0 }
  }

  private mutating func discard(_ serial: UInt64, of id: UInt64) {
    let part = Self.part(of: id)
    guard let position = self.position(ofLarge: serial, in: id),
      let response = self.parts[part][id]?.responses[position]
    else { return }
    let rest = StoredResponse(
      serial: serial, fingerprint: response.fingerprint, response: nil, bytes: 0)
    self.parts[part][id]?.responses[position] = rest
    self.usage.count(response, times: -1)
    self.usage.count(rest, times: 1)
  }
}
