import RaftSimulator
import Testing

@testable import raft_chaos

@Suite("Histories for other checkers")
struct JepsenHistoryTests {
  /// One field of each line.
  private func column(_ name: String, of history: ClientHistory) -> [String] {
    JepsenHistory(history).text.split { ",{}\n".contains($0) }.compactMap {
      let parts = $0.drop { $0 == " " }.split(separator: " ", maxSplits: 1)
      return parts[0] == ":\(name)" ? String(parts[1]) : nil
    }
  }

  @Test("A history has its golden text, in the order of events even where times are equal")
  func golden() {
    var history = ClientHistory()
    let write = history.invoke(.write(7), onKey: 3, byClient: 5, at: 10)
    let early = history.invoke(.read, onKey: 3, byClient: -1, at: 20)
    history.succeed(early, with: .read(.absent), at: 30)
    history.succeed(write, with: .written(version: 40), at: 30)
    let late = history.invoke(.read, onKey: 3, byClient: -1, at: 30)
    history.succeed(late, with: .read(RegisterState(value: 7, version: 40)), at: 50)
    let swap = history.invoke(
      .compareAndSet(expecting: .version(40), to: 8), onKey: 3, byClient: 5, at: 60)
    history.giveUp(on: swap, at: 70)
    history.fail(history.invoke(.write(9), onKey: 4, byClient: 5, at: 80), at: 90)
    #expect(
      JepsenHistory(history).text == """
        {:index 0, :time 10, :process 0, :type :invoke, :f :write, :value [3 7]}
        {:index 1, :time 20, :process 1, :type :invoke, :f :read, :value [3 nil]}
        {:index 2, :time 30, :process 1, :type :ok, :f :read, :value [3 nil]}
        {:index 3, :time 30, :process 0, :type :ok, :f :write, :value [3 7]}
        {:index 4, :time 30, :process 1, :type :invoke, :f :read, :value [3 nil]}
        {:index 5, :time 50, :process 1, :type :ok, :f :read, :value [3 7]}
        {:index 6, :time 60, :process 0, :type :invoke, :f :cas, :value [3 [7 8]]}
        {:index 7, :time 70, :process 0, :type :info, :f :cas, :value [3 [7 8]]}
        {:index 8, :time 80, :process 2, :type :invoke, :f :write, :value [4 9]}
        {:index 9, :time 90, :process 2, :type :fail, :f :write, :value [4 9]}

        """)
  }

  // jepsen-io/knossos#5 and #10 took writes that timed out for writes without effect.
  @Test("A write that timed out stays open and ends its process; such a read fails")
  func timeouts() {
    var history = ClientHistory()
    for action in [ClientOperation.Action.read, .write(1), .read] {
      history.giveUp(on: history.invoke(action, onKey: 0, byClient: 0))
    }
    #expect(
      self.column("type", of: history).filter { $0 != ":invoke" } == [":fail", ":info", ":fail"])
    #expect(self.column("process", of: history) == ["0", "0", "0", "0", "1", "1"])
  }

  @Test("Overlapping operations of a client have two processes, and a pending one no completion")
  func overlap() {
    var history = ClientHistory()
    let first = history.invoke(.write(1), onKey: 0, byClient: 0)
    _ = history.invoke(.read, onKey: 0, byClient: 0)
    history.fail(first)
    _ = history.invoke(.write(2), onKey: 0, byClient: 0)
    #expect(self.column("process", of: history) == ["0", "1", "0", "2"])
  }

  @Test("An expected version becomes the value of the same register, and a mismatch has no effect")
  func versions() {
    var history = ClientHistory()
    let found = RegisterState(value: 7, version: 4)
    history.succeed(history.invoke(.read, onKey: 0, byClient: 0), with: .read(found))
    for key in 0...1 {
      _ = history.invoke(.compareAndSet(expecting: .version(4), to: 8), onKey: key, byClient: 0)
    }
    let stale = history.invoke(.compareAndSet(expecting: .version(0), to: 9), onKey: 0, byClient: 0)
    history.succeed(stale, with: .mismatched(found: found))
    #expect(self.column("value", of: history)[2...4] == ["[0 [7 8]]", "[1 8]", "[0 [nil 9]]"])
    #expect(self.column("type", of: history).last == ":fail")
  }
}
