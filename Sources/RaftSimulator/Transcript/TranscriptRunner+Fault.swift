import Raft

/// Commands that inject or end a fault, or trigger an action of a node.
extension TranscriptRunner {
  func injectFault(_ command: TranscriptCommand) throws(CommandError) {
    switch command {
    case .elect(let id): self.cluster.elect(try self.running(id))
    case .snapshot(let id): self.cluster.buildSnapshot(try self.running(id))
    case .crash(let ids):
      for id in ids { self.cluster.crash(try self.running(id)) }
    case .stop(let ids):
      for id in ids { self.cluster.stop(try self.running(id)) }
    case .start(let ids):
      for id in ids {
        try self.checkDown(id)
        self.cluster.start(id)
      }
    case .wipe(let id):
      try self.checkDown(id)
      self.cluster.wipe(id)
    case .pause(let id, let length): self.cluster.pause(try self.running(id), for: length)
    case .clock(let id, let length): self.cluster.jumpClock(of: try self.running(id), by: length)
    case .stall(let id): self.cluster.stall(try self.running(id))
    case .resume(let id):
      try self.check(id)
      self.cluster.resume(id)
    case .fail(let id): self.cluster.failDisk(try self.running(id))
    default:
      try self.injectNetworkFault(command)
    }
  }

  /// The node, after a check that it runs.
  private func running(_ id: NodeID) throws(CommandError) -> NodeID {
    try self.checkUp(id)
    return id
  }

  private func checkDown(_ id: NodeID) throws(CommandError) {
    try self.check(id)
    guard self.cluster.status(of: id) == nil else {
      throw CommandError("node \(id) is running; 'crash \(id)' or 'stop \(id)' first")
    }
  }

  private func injectNetworkFault(_ command: TranscriptCommand) throws(CommandError) {
    switch command {
    case .cut(let one, let other, let ways):
      try self.set(true, one, other, ways)
    case .mend(let one, let other, let ways):
      try self.set(false, one, other, ways)
    case .isolate(let ids):
      for id in ids {
        try self.check(id)
        for other in self.ids where other != id {
          try self.set(true, id, other, .bothWays)
        }
      }
    case .split(let sides):
      for (index, side) in sides.enumerated() {
        for one in side {
          for other in sides[..<index].joined() {
            try self.set(true, one, other, .bothWays)
          }
        }
      }
    case .heal:
      for one in self.ids {
        for other in self.ids where other != one {
          self.cluster.setCut(false, from: one, to: other)
        }
      }
    case .hold(let kind, let one, let other, let ways, let count):
      try self.check(one)
      try self.check(other)
      self.cluster.addRule(.hold, of: kind, from: one, to: other, .untilReleased, after: count)
      if ways == .bothWays {
        self.cluster.addRule(.hold, of: kind, from: other, to: one, .untilReleased, after: count)
      }
    case .drop(let kind, let from, let to):
      try self.check(from)
      try self.check(to)
      self.cluster.addRule(.lose, of: kind, from: from, to: to, .once, after: 0)
    case .duplicate(let kind, let from, let to):
      try self.check(from)
      try self.check(to)
      self.cluster.addRule(.twice, of: kind, from: from, to: to, .once, after: 0)
    case .release:
      self.cluster.release()
    default:
      preconditionFailure("nobody plays \(command)")
    }
  }

  private func set(
    _ isCut: Bool, _ one: NodeID, _ other: NodeID, _ ways: TranscriptCommand.Direction
  )
    throws(CommandError)
  {
    try self.check(one)
    try self.check(other)
    self.cluster.setCut(isCut, from: one, to: other)
    if ways == .bothWays { self.cluster.setCut(isCut, from: other, to: one) }
  }
}
