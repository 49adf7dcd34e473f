extension Random {
  /// The generator of one piece of a run; its output does not depend on any other piece.
  init(seed: UInt64, _ kind: Scenario.Piece, _ number: Int) {
    let index: UInt64 =
      switch kind {
      case .fault: 1 << 56
      case .ambush: 2 << 56
      case .request: 3 << 56
      }
    var mixer = Random(seed: seed)
    let base = mixer.next()
    var second = Random(seed: base ^ (index | UInt64(number)))
    self.init(seed: second.next())
  }
}

extension World {
  /// Numbers a piece of the run, and does it with a generator of its own unless the scenario leaves
  /// it out.
  ///
  /// - Parameters:
  ///   - always: What is done in any case, with the same generator.
  func run(
    _ kind: Scenario.Piece, always: () -> Void = {}, _ body: () throws(Finding) -> Void
  ) throws(Finding) {
    self.pieces[kind] += 1
    let number = self.pieces[kind]
    // A generator of its own, so that what it draws, or whether it is done at all, moves no other
    // draw.
    let (shared, before) = (self.random, self.piece)
    defer { (self.random, self.piece) = (shared, before) }
    self.random = Random(seed: self.scenario.seed, kind, number)
    always()
    guard self.scenario[kind].admits(number) else { return }
    self.piece = (kind, number)
    try body()
  }
}
