internal import RaftFiles

/// The fault of a read.
public enum ReadFault: Hashable, Sendable {
  /// The read fails.
  case failed
  /// The read returns only half of its bytes, as at the end of a file.
  case short
}

/// The faults planned for a simulated disk.
struct FaultPlan {
  /// The error of every mutating operation; `nil` if only the ones below fail.
  var everything: FileError.Code?
  /// The number of the mutating operation before which the disk halts.
  var crashBefore: Int?
  /// Errors of mutating operations, by their number.
  var numbered: [Int: FileError.Code] = [:]
  /// Faults of reads, by their number.
  var reads: [Int: ReadFault] = [:]
  /// Errors for the next operation of a kind, in the order in which they were planned.
  var waiting: [Waiting] = []

  struct Waiting {
    var operation: FileOperation
    var path: DiskPath?
    var code: FileError.Code
  }

  /// Removes and returns the fault planned for an operation.
  mutating func take(
    number: Int?, _ operation: FileOperation, _ path: DiskPath
  ) -> FileError.Code? {
    if number != nil, let everything { return everything }
    if let number, let code = self.numbered.removeValue(forKey: number) { return code }
    let index = self.waiting.firstIndex {
      $0.operation == operation && ($0.path == nil || $0.path == path)
    }
    return index.map { self.waiting.remove(at: $0).code }
  }
}
