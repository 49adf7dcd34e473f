import RaftCollections
import RaftEngine
import TestPace
import Testing

@Suite("A sorted map behaves like a dictionary whose keys are in order")
struct SortedMapTests {
  private typealias Map = SortedMap<Int, [Int]>

  @Test(
    "Random changes agree with a model, and leave copies alone",
    arguments: 0..<TestDepth.count(6, sample: 3))
  func model(seed: Int) {
    var random = SeededGenerator(seed: UInt64(seed))
    // From one leaf to several branches.
    let range = [8, 400, TestDepth.count(24_000, sample: 12_000)][seed % 3]
    var (map, model) = (Map(), [Int: [Int]]())
    for key in stride(from: 0, to: range, by: 2) { (map[key], model[key]) = ([key], [key]) }
    var copies = [(map, model)]
    let stepsPerCopy = TestDepth.count(1000, sample: 300)
    for step in 0..<TestDepth.count(3, sample: 2) * stepsPerCopy {
      let key = Int.random(in: 0..<range, using: &random)
      Self.change(&map, &model, at: key, kind: .random(in: 0..<10, using: &random), to: step)
      #expect(map[key] == model[key] && map.count == model.count)
      if step % stepsPerCopy == stepsPerCopy - 1 { copies.append((map, model)) }
    }
    for (map, model) in copies {
      let keys = model.keys.sorted()
      #expect(Array(map.keys) == keys && Array(map.values) == keys.map { model[$0] ?? [] })
      #expect(map.reversed().map { $0.key } == keys.reversed())
      #expect(map == Map(model) && map.hashValue == Map(model).hashValue)
      for _ in 0..<TestDepth.count(4, sample: 1) {
        let low = Int.random(in: -1...range, using: &random)
        Self.expectRanges(of: map, keys, low, .random(in: low...range, using: &random))
      }
    }
  }

  private static func change(
    _ map: inout Map, _ model: inout [Int: [Int]], at key: Int, kind: Int, to step: Int
  ) {
    func toggle(_ value: inout [Int]?) { value = value == nil ? [step] : nil }
    switch kind {
    case 0: #expect(map.updateValue([step], forKey: key) == model.updateValue([step], forKey: key))
    case 1: #expect(map.removeValue(forKey: key) == model.removeValue(forKey: key))
    case 2, 3:
      map[key, default: [0]].append(step)
      model[key, default: [0]].append(step)
    case 4:
      map[key]?.append(step)
      model[key]?.append(step)
    case 5, 6:
      toggle(&map[key])
      toggle(&model[key])
    case 7:
      map.merge([(key, [step]), (key, [1])], uniquingKeysWith: +)
      model.merge([(key, [step]), (key, [1])], uniquingKeysWith: +)
    case 8:
      #expect(map.index(forKey: key).map { map.remove(at: $0).value } == model[key])
      model[key] = nil
    default:
      guard let end = step.isMultiple(of: 2) ? map.popFirst() : map.popLast() else { return }
      #expect(model.removeValue(forKey: end.key) == end.value)
      let rest = step.isMultiple(of: 2) ? map.elements(upTo: end.key) : map.elements(from: end.key)
      #expect(rest.isEmpty)
    }
  }

  private static func expectRanges(of map: Map, _ keys: [Int], _ low: Int, _ high: Int) {
    #expect(map.elements(in: low..<high).map { $0.key } == keys.filter((low..<high).contains))
    #expect(map.elements(in: low...high).map { $0.key } == keys.filter((low...high).contains))
    #expect(map.elements(after: low).map { $0.key } == keys.filter { $0 > low })
    #expect(map.elements(upTo: high).map { $0.key } == keys.filter { $0 < high })
    #expect(map.elements(through: high).map { $0.key } == keys.filter { $0 <= high })
  }

  @Test("Literals, transformations and optional values work as with a dictionary")
  func transformations() {
    var map: SortedMap<String, Int?> = ["b": nil, "c": 3, "a": 1]
    #expect(map.description == #"["a": Optional(1), "b": nil, "c": Optional(3)]"#)
    #expect(map.mapValues { $0 }.count == 3 && map.compactMapValues { $0 } == ["a": 1, "c": 3])
    #expect(map.filter { $0.key > "a" } == ["b": nil, "c": 3])
    map.merge(["a": 5, "d": 4] as SortedMap) { old, _ in old }
    #expect(map == ["a": 1, "b": nil, "c": 3, "d": 4] && map["e", default: 9] == 9)
    map.removeAll()
    #expect(map.description == "[:]" && map.popLast() == nil && map.elements(in: "a"..."z").isEmpty)
  }

  @Test("A value is changed in place")
  func inPlace() {
    var map: Map = [1: [0]]
    map[1]?.reserveCapacity(100)
    let storage = map[1]?.withUnsafeBufferPointer { UInt(bitPattern: $0.baseAddress) }
    map[1]?.append(1)
    map[1, default: []].append(2)
    #expect(map[1]?.withUnsafeBufferPointer { UInt(bitPattern: $0.baseAddress) } == storage)
  }

  @Test("Texts are in the order of their normalized scalars")
  func texts() {
    let keys = ["", "B", "a", "f", "z", "e\u{301}", "\u{FF5E}", "\u{1F600}"]
    let map = SortedMap(uniqueKeysWithValues: keys.reversed().map { ($0, 0) })
    #expect(Array(map.keys) == keys && map["\u{E9}"] == 0)
  }
}
