import RaftPlatform

/// Opens the file of a flight recording, to begin or continue it.
enum FlightFile {
  /// A recording that can be continued.
  struct Opened {
    let mapping: FlightMapping
    /// The number of its last record; 0 if it has none.
    var last: UInt64 = 0
    /// The clock offset of the process that recorded before; `nil` if there was none.
    var clockOffset: Int64?
  }

  /// Opens or creates the file, for this process alone.
  ///
  /// A recording of another size or version is renamed to `PATH.previous`.
  ///
  /// - Throws: ``StorageError`` if the file is in use, is no recording, belongs to another node, or
  ///   cannot be used.
  static func open(
    _ path: String, capacity: Int, node: NodeID
  ) throws(StorageError) -> Opened {
    let descriptor = try Self.lock(path)
    let page: [UInt64]
    do throws(StorageError) {
      page = try Self.firstPage(descriptor, path)
    } catch {
      close(descriptor)
      throw error
    }
    guard page.contains(where: { $0 != 0 }) else {
      return try Self.begin(path, capacity, descriptor)
    }
    do {
      let header = try FlightHeader(page[...])
      guard header.node == node else {
        close(descriptor)
        throw StorageError(
          .foreign,
          "\(path) is the flight recording of node \(header.node), this is node \(node): name a "
            + "file of its own for each node")
      }
      if header.capacity == capacity {
        return try Self.resume(path, header, descriptor)
      }
    } catch let error as StorageError {
      throw error
    } catch FlightRecordingError.notARecording {
      close(descriptor)
      throw StorageError(
        .foreign, "\(path) is not a flight recording and is left as it is: name another file")
    } catch {
      // The header has another version or is corrupt: keep the file for a build that can read it.
    }
    return try Self.replace(path, capacity, descriptor)
  }

  private static func lock(_ path: String) throws(StorageError) -> Int32 {
    let descriptor = RaftPlatform.open(path, O_RDWR | O_CREAT | O_CLOEXEC | O_NONBLOCK, 0o640)
    guard descriptor >= 0 else { throw Self.failure("opened", path) }
    guard flock(descriptor, LOCK_EX | LOCK_NB) == 0 else {
      close(descriptor)
      throw StorageError(
        .locked, "another node records in \(path): name a file of its own for each node")
    }
    return descriptor
  }

  /// The header's words; zeros after the end of the file.
  private static func firstPage(
    _ descriptor: Int32, _ path: String
  ) throws(StorageError) -> [UInt64] {
    var status = stat()
    guard fstat(descriptor, &status) == 0 else { throw Self.failure("looked at", path) }
    guard status.st_mode & S_IFMT == S_IFREG else {
      throw StorageError(.foreign, "\(path) is not a file: name one for the flight recording")
    }
    var page = [UInt64](repeating: 0, count: FlightLayout.headerWords)
    let count = page.withUnsafeMutableBytes { pread(descriptor, $0.baseAddress, $0.count, 0) }
    guard count >= 0 else { throw Self.failure("read", path) }
    return page.map { UInt64(littleEndian: $0) }
  }

  /// Reserves the space first, because a write to a mapping without space would end the process.
  private static func begin(
    _ path: String, _ capacity: Int, _ descriptor: Int32
  ) throws(StorageError) -> Opened {
    raft_overwrite_in_place(descriptor)
    let failure = raft_reserve(descriptor, Int64(FlightMapping.byteCount(capacity)))
    guard failure == 0 else {
      close(descriptor)
      throw StorageError(
        failure == ENOSPC ? .full : .io,
        "\(path) cannot get \(FlightMapping.byteCount(capacity)) bytes for the flight recording: "
          + String(cString: strerror(failure)))
    }
    return Opened(
      mapping: try FlightMapping(capacity: capacity, path: path, descriptor: descriptor))
  }

  private static func resume(
    _ path: String, _ header: FlightHeader, _ descriptor: Int32
  ) throws(StorageError) -> Opened {
    var opened = try Self.begin(path, header.capacity, descriptor)
    for slot in 0..<header.capacity {
      let first = opened.mapping.index(ofSlot: slot)
      guard opened.mapping.word(at: first) > opened.last else { continue }
      let words = opened.mapping.words(from: first, count: FlightLayout.recordWords)
      if let record = FlightRecord(words[...]) { opened.last = record.sequence }
    }
    opened.clockOffset = header.clockOffset
    return opened
  }

  private static func replace(
    _ path: String, _ capacity: Int, _ old: Int32
  ) throws(StorageError) -> Opened {
    // The old file stays locked until the new one is.
    defer { close(old) }
    guard rename(path, "\(path).previous") == 0 else { throw Self.failure("set aside", path) }
    return try Self.begin(path, capacity, try Self.lock(path))
  }

  /// The error for the current `errno`; `participle` completes "cannot be", as in "opened".
  private static func failure(_ participle: String, _ path: String) -> StorageError {
    let reason = String(cString: strerror(errno))
    return StorageError(
      errno == ENOSPC ? .full : .io,
      "the flight recording \(path) cannot be \(participle): \(reason); check the directory")
  }
}
