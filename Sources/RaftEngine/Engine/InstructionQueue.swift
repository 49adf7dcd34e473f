/// The engine's instructions that are not carried out yet: those that are ready, and those that
/// wait until a write is durable (the table under "Durability" in the page on the protocol).
package struct InstructionQueue: Hashable, Sendable {
  private struct Held: Hashable {
    let sequence: UInt64
    let vote: Vote
    let instruction: Instruction
  }

  /// Instructions that can be carried out now.
  package private(set) var ready: [Instruction] = []
  /// A summary of ``ready``.
  package private(set) var summary: InstructionSummary = []
  private var held: [Held] = []
  private var heldHead = 0

  package init() {}

  /// Whether no instruction is ready.
  package var isEmpty: Bool { self.ready.isEmpty }

  /// The number of instructions that wait for a write.
  var heldCount: Int { self.held.count - self.heldHead }

  /// Swaps the ready instructions into `instructions`, which must be empty, so that both buffers
  /// are reused.
  package mutating func drain(into instructions: inout [Instruction]) {
    precondition(instructions.isEmpty, "\(instructions.count) instructions were not carried out")
    swap(&self.ready, &instructions)
    self.summary = []
  }

  /// Frees the memory of an empty queue.
  package mutating func shrink() {
    if self.ready.isEmpty, self.heldCount == 0 { self = InstructionQueue() }
  }

  @inline(__always)
  mutating func append(_ instruction: consuming Instruction) {
    self.summary.formUnion(InstructionSummary(of: instruction))
    self.push(instruction)
  }

  /// The part of ``append(_:)`` that is not worth inlining.
  @inline(never)
  private mutating func push(_ instruction: consuming Instruction) {
    self.ready.append(instruction)
  }

  /// Holds the instruction back until the write with this number is durable.
  mutating func hold(
    _ instruction: consuming Instruction, untilFlushed sequence: UInt64, under vote: Vote
  ) {
    // Keeps the queue sorted. Only what waits for the vote alone is not added at the end.
    var index = self.held.count
    while index > self.heldHead, self.held[index - 1].sequence > sequence { index -= 1 }
    let held = Held(sequence: sequence, vote: vote, instruction: instruction)
    if index == self.held.count {
      self.held.append(held)
    } else {
      self.held.insert(held, at: index)
    }
  }

  /// Releases what waited for writes through this number.
  ///
  /// If the vote has changed since an instruction was held, a vote request is dropped, and an
  /// append response becomes a rejection with the higher vote.
  mutating func release(flushed sequence: UInt64, vote: Vote) {
    while self.heldHead < self.held.count, self.held[self.heldHead].sequence <= sequence {
      let next = self.takeHeld()
      guard next.vote != vote else {
        self.append(next.instruction)
        continue
      }
      switch next.instruction {
      case .requestVote:
        continue
      case .respond(let requestID, .append):
        self.append(.respond(requestID, .append(.higherVote(vote))))
      default:
        self.append(next.instruction)
      }
    }
    if self.heldHead > 64, self.heldHead * 2 > self.held.count {
      self.held.removeFirst(self.heldHead)
      self.heldHead = 0
    }
  }

  /// Removes the first held instruction; the last one, usually the only one, is moved without a
  /// copy.
  private mutating func takeHeld() -> Held {
    guard self.heldHead + 1 == self.held.count else {
      self.heldHead += 1
      return self.held[self.heldHead - 1]
    }
    let last = self.held.removeLast()
    if self.heldHead > 0 {
      self.held.removeAll(keepingCapacity: true)
      self.heldHead = 0
    }
    return last
  }
}
