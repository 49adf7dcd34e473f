internal import Raft
internal import RaftCodec
internal import RaftFiles

/// The file beside a segment or snapshot that has its stripes.
///
/// Nothing depends on it: whatever it lacks can only not be restored without a peer.
struct ParityFile: Sendable {
  static let suffix = ".parity"
  /// A stripe ends when it has so many bytes.
  static let stripeSize = 256 << 10

  var stripe = StripeEncoder()
  private let path: String
  private let fileSystem: any FileSystem
  private var size = 0

  /// Begins the stripes of the file at this path.
  init(of path: String, _ fileSystem: any FileSystem) {
    (self.path, self.fileSystem) = (path + Self.suffix, fileSystem.waitingForDescriptors(false))
  }

  /// The names of parity files whose segment or snapshot is gone.
  static func orphans(among names: [String]) -> [String] {
    let all = Set(names)
    return names.filter {
      $0.hasSuffix(Self.suffix) && !all.contains(String($0.dropLast(Self.suffix.count)))
    }
  }

  /// The readable stripes, up to the first one that ends after the limit.
  ///
  /// Writing continues after them.
  mutating func read(through limit: Int = .max) -> [Stripe] {
    let bytes = (try? self.fileSystem.readFile(at: self.path)) ?? []
    var stripes: [Stripe] = []
    var index = self.size
    while index < bytes.count {
      guard let length = Stripe.length(at: index, of: bytes),
        let stripe = try? Stripe(at: index, of: bytes, salt: 0)
      else {
        // A writer computes the stripes again from the first corrupt one on.
        guard limit == .max else { break }
        index += 1
        continue
      }
      guard stripe.range.upperBound <= limit else { break }
      stripes.append(stripe)
      index += length
      self.size = index
    }
    let end = stripes.last?.range.upperBound ?? 0
    self.stripe = StripeEncoder(start: end - end % Stripe.blockSize)
    return stripes
  }

  /// Writes the open stripe if it is full; its bytes must not change any more.
  ///
  /// - Parameter isLast: Whether to write it in any case, and to sync the file.
  mutating func cut(isLast: Bool = false) throws(StorageError) {
    guard isLast || self.stripe.end - self.stripe.start >= Self.stripeSize else { return }
    var writer = ByteWriter(reserving: 2 * Stripe.blockSize)
    self.stripe.encode(syncedEnd: 0, salt: 0, into: &writer)
    self.stripe.cut()
    do throws(FileError) {
      let file = try self.fileSystem.open(self.path, .createIfMissing)
      defer { file.close() }
      try file.truncate(to: self.size)
      try file.write(writer.bytes, at: self.size)
      self.size += writer.count
      if isLast { try file.sync() }
    } catch {
      guard error.code == .noSpace || error.operation == .open else { throw StorageError(error) }
    }
  }

  func remove() throws(FileError) {
    if !self.fileSystem.lacks(self.path) { try self.fileSystem.remove(self.path) }
  }
}
