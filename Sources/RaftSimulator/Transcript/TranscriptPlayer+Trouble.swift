import Raft

/// Commands that inject or end a fault, or trigger an action of a node.
extension TranscriptPlayer {
  func trouble(_ command: TranscriptCommand) throws(CommandFault) {
    switch command {
    case .elect(let id): self.stage.elect(try self.running(id))
    case .snapshot(let id): self.stage.buildSnapshot(try self.running(id))
    case .crash(let ids):
      for id in ids { self.stage.crash(try self.running(id)) }
    case .stop(let ids):
      for id in ids { self.stage.stop(try self.running(id)) }
    case .start(let ids):
      for id in ids {
        try self.checkDown(id)
        self.stage.start(id)
      }
    case .wipe(let id):
      try self.checkDown(id)
      self.stage.wipe(id)
    case .pause(let id, let length): self.stage.pause(try self.running(id), for: length)
    case .clock(let id, let length): self.stage.jumpClock(of: try self.running(id), by: length)
    case .stall(let id): self.stage.stall(try self.running(id))
    case .resume(let id):
      try self.check(id)
      self.stage.resume(id)
    case .fail(let id): self.stage.failDisk(try self.running(id))
    default:
      try self.troubleNetwork(command)
    }
  }

  /// The node, after a check that it runs.
  private func running(_ id: NodeID) throws(CommandFault) -> NodeID {
    try self.checkUp(id)
    return id
  }

  private func checkDown(_ id: NodeID) throws(CommandFault) {
    try self.check(id)
    guard self.stage.status(of: id) == nil else {
      throw CommandFault("node \(id) is running; 'crash \(id)' or 'stop \(id)' first")
    }
  }

  private func troubleNetwork(_ command: TranscriptCommand) throws(CommandFault) {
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
      for (place, side) in sides.enumerated() {
        for one in side {
          for other in sides[..<place].joined() {
            try self.set(true, one, other, .bothWays)
          }
        }
      }
    case .heal:
      for one in self.ids {
        for other in self.ids where other != one { self.stage.setCut(false, from: one, to: other) }
      }
    case .hold(let kind, let one, let other, let ways, let count):
      try self.check(one)
      try self.check(other)
      self.stage.addRule(.hold, of: kind, from: one, to: other, .untilReleased, after: count)
      if ways == .bothWays {
        self.stage.addRule(.hold, of: kind, from: other, to: one, .untilReleased, after: count)
      }
    case .drop(let kind, let from, let to):
      try self.check(from)
      try self.check(to)
      self.stage.addRule(.lose, of: kind, from: from, to: to, .once, after: 0)
    case .duplicate(let kind, let from, let to):
      try self.check(from)
      try self.check(to)
      self.stage.addRule(.twice, of: kind, from: from, to: to, .once, after: 0)
    case .release:
      self.stage.release()
    default:
      preconditionFailure("nobody plays \(command)")
    }
  }

  private func set(_ isCut: Bool, _ one: NodeID, _ other: NodeID, _ ways: TranscriptCommand.Ways)
    throws(CommandFault)
  {
    try self.check(one)
    try self.check(other)
    self.stage.setCut(isCut, from: one, to: other)
    if ways == .bothWays { self.stage.setCut(isCut, from: other, to: one) }
  }
}
