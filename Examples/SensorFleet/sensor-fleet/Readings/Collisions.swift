import SensorFleetModel

/// Finds the readings of a request that would overwrite others without being their corrections.
///
/// A series has one value in each millisecond. A later reading with exactly the same time corrects
/// that value. One with another time in the same millisecond, or with no time, is a reading of its
/// own, for which there is no room.
struct Collisions {
  /// The value that a series has in one millisecond.
  struct Occupant {
    let value: Double
    /// The ``ReadingTime/excess`` of its time; `nil` if it has no time, or stands for several.
    let excess: Int32?

    /// Whether this one is lost, rather than corrected or repeated, if the other takes its place.
    func isLost(to other: Occupant) -> Bool {
      self.value != other.value && (self.excess == nil || self.excess != other.excess)
    }

    /// What the millisecond holds once the other has taken this one's place.
    func replaced(by other: Occupant) -> Occupant {
      Occupant(value: other.value, excess: self.excess == other.excess ? other.excess : nil)
    }
  }

  /// A value, with the ``NameIndex/hash(of:)`` of its name.
  typealias Value = (name: UInt64, value: Double)

  /// The values so far, by the hash of their device, millisecond and name.
  private var occupants: [UInt64: Occupant] = [:]

  /// Notes the values of a reading, unless one of them collides; returns the index of that one.
  ///
  /// - Parameters:
  ///   - values: The values of the reading.
  ///   - device: The ``NameIndex/hash(of:)`` of its device.
  ///   - time: Its time.
  mutating func take(_ values: [Value], of device: UInt64, at time: ReadingTime) -> Int? {
    let row: UInt64 = StableHash.of(device, UInt64(time.milliseconds))
    for (index, (name, value)) in values.enumerated() {
      let old: Occupant? = self.occupants[StableHash.of(row, name)]
      if old?.isLost(to: Occupant(value: value, excess: time.excess)) == true { return index }
    }
    for (name, value) in values {
      let key: UInt64 = StableHash.of(row, name)
      let new: Occupant = Occupant(value: value, excess: time.excess)
      self.occupants[key] = self.occupants[key]?.replaced(by: new) ?? new
    }
    return nil
  }

  /// Notes the readings of these rows, and moves those that collide to the rejected ones.
  mutating func reject(in rows: inout ParsedRows) {
    var errors: [RowError] = []
    for (row, reading, excess) in rows.readings {
      let values: [Value] = reading.values.map { (NameIndex.hash(of: $0.name), $0.value) }
      let time: ReadingTime = ReadingTime(milliseconds: reading.time, excess: excess)
      guard let index = self.take(values, of: NameIndex.hash(of: reading.device), at: time) else {
        continue
      }
      let problem: String =
        excess == nil
        ? "it would overwrite an earlier value of this request; give each reading its time"
        : "it would overwrite an earlier value in the same millisecond, and times are stored in "
          + "milliseconds; send at most one value in each"
      errors.append(RowError(row: row, FieldError(reading.values[index].name, problem)))
    }
    guard !errors.isEmpty else { return }
    let rejected: Set<Int> = Set(errors.map(\.row))
    rows.readings.removeAll { rejected.contains($0.row) }
    rows.leftOut.removeAll { rejected.contains($0.row) }
    rows.rejected = (rows.rejected + errors).sorted { $0.row < $1.row }
  }
}
