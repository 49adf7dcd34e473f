import RaftPlatform
import RaftSockets
import TestPace
import Testing

/// How many descriptors this process holds, those of the runtime's own timers left out.
private func openDescriptors() -> Int {
  guard let directory = opendir("/dev/fd") else { return -1 }
  defer { closedir(directory) }
  var count = 0
  while let entry = readdir(directory) {
    let name = withUnsafeBytes(of: entry.pointee.d_name) { bytes in
      String(decoding: bytes.prefix(while: { $0 != 0 }), as: UTF8.self)
    }
    var target = [UInt8](repeating: 0, count: 100)
    let size = target.withUnsafeMutableBytes { buffer in
      buffer.baseAddress.map { readlink("/dev/fd/\(name)", $0, buffer.count) } ?? 0
    }
    let text = String(decoding: target.prefix(max(size, 0)), as: UTF8.self)
    count += text == "anon_inode:[timerfd]" ? 0 : 1
  }
  return count
}

@Suite("Descriptors", .timeLimit(.minutes(30)))
struct DescriptorTests {
  @Test(
    "No descriptor is left behind by loops, listeners and connections of every end", .exitsProcess)
  func noneLeaks() async {
    await #expect(processExitsWith: .success) {
      var before = 0
      for round in 0..<4 {
        // The first round lets the runtime open what it keeps for ever.
        if round == 1 { before = openDescriptors() }
        let loop = try EventLoop.start()
        let listener = try await echoServer(on: loop)
        for number in 0..<20 {
          let connection = try await connect(to: listener.address, on: loop)
          try await connection.write([1])
          if number % 2 == 0 { _ = try await connection.read() }
          if number % 3 == 0 { await connection.close() }
          if number % 3 == 1 { await connection.finishWriting() }
        }
        await listener.close()
        _ = try? await connect(to: listener.address, on: loop)
        await loop.shutdown()
      }
      // The wake-up descriptor of a loop lives until the last task has let go of the loop.
      let deadline = ContinuousClock.now + .generous
      while openDescriptors() > before, ContinuousClock.now < deadline { await Task.yield() }
      let after = openDescriptors()
      precondition(after <= before, "\(before) descriptors before, \(after) after")
    }
  }

  @Test("Clients leave a process some descriptors for its files", .exitsProcess)
  func leavesSome() async {
    await #expect(processExitsWith: .success) {
      let loop = try EventLoop.start()
      let listener = try await echoServer(on: loop)
      ProcessLimit.descriptors.set(to: 128)
      // Each takes two of them, one at either end.
      var clients: [AsyncConnection] = []
      while try await loop.run({ listener.timesOutOfDescriptors }) == 0 {
        clients.append(try await connect(to: listener.address, on: loop))
      }
      let free = 128 - openDescriptors()
      precondition((8...24).contains(free), "\(free) are free")
      for client in clients.prefix(20) { await client.close() }
      let last = clients[clients.count - 1]
      try await last.write([7])
      let response = try await last.read()
      precondition(response == [7], "the connection that waited was not served")
    }
  }

  @Test(
    "A process short of descriptors waits with accepting, and serves when it has some again",
    .exitsProcess)
  func outOfDescriptors() async {
    await #expect(processExitsWith: .success) {
      let serving = try EventLoop.start()
      let listener = try await echoServer(on: serving)
      let first = try await connect(to: listener.address, on: serving)
      try await first.write([1])
      _ = try await first.read()
      // Too few are left for accepting. Some must stay free, since Swift's global pool can trap without any.
      var spare: [Int32] = []
      ProcessLimit.descriptors.set(to: 128)
      while spare.last ?? 0 < 120 { spare.append(dup(0)) }
      // It tries again every 100 ms, however long this task waits for its turn.
      let start = ContinuousClock.now
      let second = try await connect(to: listener.address, on: serving)
      try await second.write([2])
      var times = 0
      while times == 0 { times = try await serving.run { listener.timesOutOfDescriptors } }
      let tries = 2 + Int((ContinuousClock.now - start) / .milliseconds(100))
      precondition(times <= tries, "accepting was tried \(times) times in a row")
      for descriptor in spare { close(descriptor) }
      let response = try await second.read()
      precondition(response == [2], "the waiting connection was not served: \(response ?? [])")
      let all = try await serving.run { listener.timesOutOfDescriptors }
      let most = 2 + Int((ContinuousClock.now - start) / .milliseconds(100))
      precondition(all <= most, "accepting turned without end: \(all)")
    }
  }
}
