import RaftConcurrency
import TestPace
import Testing

@Suite("A guarded closure")
struct GuardedClosureTests {
  @Test("It is called at the same depth of the stack, however often it is read")
  func depth() {
    let closure = GuardedClosure<@Sendable () -> Int> { stackAddress() }
    let addresses: [Int] = (0..<100).map { _ in closure.current() }
    #expect(Set(addresses).count == 1)
  }

  @Test("It runs outside the lock, so it can replace itself")
  func replacing() {
    let closure = GuardedClosure<@Sendable () -> Int> { 0 }
    closure.replace {
      closure.replace { 2 }
      return 1
    }
    #expect([closure.current(), closure.current()] == [1, 2])
  }

  @Test("Replacing it returns the former one, so only one caller can take it")
  func taking() {
    let closure = GuardedClosure<(@Sendable () -> Int)?> { 1 }
    #expect(closure.replace(with: nil)?() == 1)
    #expect(closure.replace(with: nil)?() == nil)
  }
}
