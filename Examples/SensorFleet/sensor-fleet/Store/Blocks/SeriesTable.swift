/// Readings in memory, by device and name, in the order in which they came.
///
/// It collects what arrives in one request, what many records hold, or what a query asks for.
struct SeriesTable {
  /// The values of one name of a device.
  struct Series {
    /// The number of the name.
    let name: Int
    /// The times in milliseconds since 1970.
    var times: [Int64] = []
    var values: [Double] = []

    /// The values of a window.
    func part(in window: Range<Int64>) -> Series {
      if self.times.allSatisfy({ window.contains($0) }) { return self }
      var part = Series(name: self.name)
      for (time, value) in zip(self.times, self.values) where window.contains(time) {
        part.times.append(time)
        part.values.append(value)
      }
      return part
    }

    /// Adds values that came later.
    mutating func append(_ other: Series) {
      self.times += other.times
      self.values += other.values
    }

    /// Sorts by time; of two values with one timestamp, the one that came later stays.
    ///
    /// So a client can repeat a batch whose outcome it does not know, and correct a value.
    mutating func settle() {
      let isSettled = self.times.withUnsafeBufferPointer { times in
        (1..<max(1, times.count)).allSatisfy { times[$0 - 1] < times[$0] }
      }
      if isSettled { return }
      let order = self.times.indices.sorted {
        (self.times[$0], $0) < (self.times[$1], $1)
      }
      var times: [Int64] = []
      var values: [Double] = []
      for index in order {
        if times.last == self.times[index] {
          values[values.count - 1] = self.values[index]
        } else {
          times.append(self.times[index])
          values.append(self.values[index])
        }
      }
      (self.times, self.values) = (times, values)
    }
  }

  /// The names of the devices; a device's number is its index in ``series``.
  private(set) var devices = NameIndex()
  /// The names of values.
  private(set) var names = NameIndex()
  /// The series of each device.
  private(set) var series: [[Series]] = []
  /// How many values there are.
  private(set) var count = 0
  /// How many series were added.
  private(set) var seriesCount = 0
  /// By device and name, the indexes of series that are too far back for a linear search.
  private var indices: [SIMD2<Int>: Int] = [:]

  var isEmpty: Bool { self.count == 0 }

  /// The number of a device, which is added if it is new.
  mutating func device(_ name: UnsafeRawBufferPointer) -> Int {
    let index = self.devices.index(of: name)
    if index == self.series.count { self.series.append([]) }
    return index
  }

  /// The number of a name of values, which is added if it is new.
  mutating func name(_ name: UnsafeRawBufferPointer) -> Int { self.names.index(of: name) }

  /// The number of a name of values, which is added if it is new.
  mutating func name(_ name: String) -> Int { self.names.index(of: name) }

  /// Adds a value.
  mutating func add(device: Int, name: Int, time: Int64, value: Double) {
    let index = self.index(of: name, in: device)
    self.series[device][index].times.append(time)
    self.series[device][index].values.append(value)
    self.count += 1
  }

  /// Adds a reading, and returns the number of its device.
  @discardableResult
  mutating func add(_ reading: Reading) -> Int {
    let device = self.devices.index(of: reading.device)
    if device == self.series.count { self.series.append([]) }
    for value in reading.values {
      self.add(
        device: device, name: self.names.index(of: value.name), time: reading.time,
        value: value.value)
    }
    return device
  }

  /// Adds values of one name, all at once.
  mutating func add(device: Int, name: Int, times: [Int64], values: [Double]) {
    let index = self.index(of: name, in: device)
    self.count += times.count
    guard !self.series[device][index].times.isEmpty else {
      self.series[device][index].times = times
      self.series[device][index].values = values
      return
    }
    self.series[device][index].times += times
    self.series[device][index].values += values
  }

  private mutating func index(of name: Int, in device: Int) -> Int {
    let count = self.series[device].count
    for index in 0..<min(count, Reading.valuesMax) where self.series[device][index].name == name {
      return index
    }
    if count >= Reading.valuesMax {
      if let index = self.indices[SIMD2(device, name)] { return index }
      self.indices[SIMD2(device, name)] = count
    }
    self.series[device].append(Series(name: name))
    self.seriesCount += 1
    return count
  }

  /// Removes the values before a time; a device may be left without series.
  ///
  /// Add none afterwards.
  mutating func forget(before time: Int64) {
    self.series = self.series.map { series in
      series.map { $0.part(in: time..<Int64.max) }.filter { !$0.times.isEmpty }
    }
    self.count = self.series.joined().reduce(0) { $0 + $1.times.count }
  }

  /// The settled series of a device.
  func settled(_ device: Int) -> [Series] {
    self.series[device].map { series in
      var series = series
      series.settle()
      return series
    }
  }
}
