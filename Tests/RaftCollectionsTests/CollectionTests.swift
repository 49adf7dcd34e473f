import RaftEngine
import Testing

@testable import RaftCollections

@Suite("Collections agree with simple models")
struct CollectionTests {
  private final class Item {}

  private var generator = SeededGenerator(seed: 7)

  private mutating func random(below bound: Int) -> Int {
    Int(self.generator.next() % UInt64(bound))
  }

  @Test("A deque and its copies hold what arrays hold, and release what is removed")
  mutating func deque() {
    var (deque, model) = (Deque<Item>(), [Item]())
    var copy = (deque, model)
    var first = Item()
    for step in 0..<2000 {
      let item = step.isMultiple(of: 5) ? first : Item()
      switch self.random(below: 12) {
      case 0...2: #expect(deque.popFirst() === (model.isEmpty ? nil : model.removeFirst()))
      case 3 where !model.isEmpty: #expect(deque.removeLast() === model.removeLast())
      case 4 where !model.isEmpty: (deque[model.count / 2], model[model.count / 2]) = (item, item)
      case 5: copy = (deque, model)
      case 6:
        deque.removeAll { $0 === item }
        model.removeAll { $0 === item }
      default:
        deque.append(item)
        model.append(item)
      }
      let isEqual = deque.elementsEqual(model, by: ===) && copy.0.elementsEqual(copy.1, by: ===)
      #expect(isEqual)
    }
    deque.removeAll()
    (model, copy) = ([], (deque, []))
    let isReleased = isKnownUniquelyReferenced(&first)
    #expect(isReleased && deque.isEmpty)
  }

  @Test("A deque that shrinks keeps its elements, and those of its copies")
  func shrinkingDeque() {
    var deque = Deque<Int>()
    for number in 0..<4000 { deque.append(number) }
    for _ in 0..<2000 { deque.removeFirst() }
    deque.shrink()
    #expect(deque.storage.ring.pointee.mask + 1 == 4096)

    for _ in 0..<1900 { deque.removeFirst() }
    let copy: Deque<Int> = deque
    deque.shrink()
    #expect(deque.storage.ring.pointee.mask + 1 == 256)
    #expect(deque.elementsEqual(3900..<4000) && copy.elementsEqual(3900..<4000))
  }

  @Test("Timers come due by time, then by insertion, without the cancelled ones")
  mutating func timers() {
    var queue = TimerQueue<Int>()
    var model: [(time: Int64, event: Int, key: TimerKey)] = []
    var cancelled: TimerKey?
    for event in 0..<1000 {
      let time = Int64(self.random(below: 500) + event / 4)
      model.append((time, event, queue.add(event, at: time)))
      // Its slot may be in use again.
      if let cancelled { #expect(queue.remove(cancelled) == nil) }
      if self.random(below: 3) == 0 {
        let victim = model.remove(at: self.random(below: model.count))
        #expect(queue.remove(victim.key) == victim.event)
        cancelled = victim.key
      }
      if event == 999 || self.random(below: 5) == 0 {
        let now = event == 999 ? .max : Int64(event / 4)
        let due = model.filter { $0.time <= now }.map { ($0.time, $0.event) }
        for (_, event) in due.sorted(by: <) { #expect(queue.next(through: now)?.event == event) }
        #expect(queue.next(through: now)?.event == nil)
        model.removeAll { $0.time <= now }
      }
      #expect(queue.nextTime == model.map { $0.time }.min())
      #expect(queue.count == model.count)
    }
  }

  @Test("Cancelled timers do not pile up", arguments: [0, 1])
  func compaction(pending: Int) {
    var queue = TimerQueue<Int>()
    for event in 0..<pending { queue.add(event, at: 0) }
    for time in 0..<Int64(100_000) { queue.remove(queue.add(1, at: time)) }
    #expect(queue.count == pending && queue.events.count == pending + 1)
    #expect(queue.keys.unordered.count <= 2 * pending + 64)
  }

  @Test("A sorted map stays in order while it grows and shrinks to nothing")
  mutating func sortedMap() {
    var (map, model) = (SortedMap<Int, Int>(), [Int: Int]())
    for step in 0..<8000 {
      let key = self.random(below: 3000)
      if self.random(below: 8000) > step {
        #expect(map.updateValue(step, forKey: key) == model.updateValue(step, forKey: key))
      } else {
        #expect(map.removeValue(forKey: key) == model.removeValue(forKey: key))
      }
      #expect(map[key] == model[key] && map.count == model.count)
    }
    let sorted = model.keys.sorted()
    for start in stride(from: 0, through: 3000, by: 100) {
      #expect(map.elements(from: start).map { $0.key } == sorted.filter { $0 >= start })
    }
    for key in sorted {
      #expect(map.first?.key == key)
      map[key] = nil
    }
    #expect(map.isEmpty && map.elements(from: 0).isEmpty)
  }
}
