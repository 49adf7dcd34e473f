import RaftCollections
import Testing

@Suite("Binary search")
struct PartitioningIndexTests {
  @Test("It finds what a linear search finds, also in slices")
  func agreesWithLinearSearch() {
    for count in 0..<20 {
      let values = (0..<count).map { $0 / 2 }.dropFirst(3)
      for bound in 0...10 {
        let expected = values.firstIndex { $0 >= bound } ?? values.endIndex
        #expect(values.partitioningIndex { $0 >= bound } == expected)
      }
    }
  }
}
