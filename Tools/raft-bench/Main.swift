import RaftCommandLine
import RaftConcurrency
import RaftHTTP
import RaftPlatform
import RaftServing

@main
enum Main {
  /// Not asynchronous: the executor of the process is chosen before any task is made.
  static func main() {
    let invocation = Invocation.parseOrExit()
    requireLinux(for: Invocation.program, because: "it replaces the default executor and malloc")
    do {
      try self.run(invocation)
    } catch {
      self.fail(error)
    }
  }

  private static func run(_ invocation: Invocation) throws {
    switch invocation {
    case .inProcess(let options) where options.sweeps:
      let lines = try Sweep(options: options).run()
      Output.write(Sweep.text(lines))
      try self.draw([Sweep.chart(lines)], options.plot)
    case .inProcess(let options):
      #if os(Linux)
      if options.executor == .single { SingleThreadExecutor.install() }
      self.measure(options)
      if options.executor == .single { SingleThreadExecutor.shared.run() }
      #endif
      while true { pause() }
    case .log(let options):
      self.measure(options)
      while true { pause() }
    case .curves(let options):
      let lines = try Curves(options: options).run()
      Output.write(
        options.format == .json
          ? Curves.json(lines, rounds: options.rounds) : Curves.text(lines))
      try self.draw(Curves.charts(lines), options.plot)
    case .cluster(let options):
      self.perform(ClusterBench(options: options).run)
    case .embedded(let bench):
      self.perform(bench.run)
    case .effects(let bench):
      self.perform(bench.run)
    case .overload(let bench):
      self.perform(bench.run)
    case .state(let bench):
      self.perform(bench.run)
    case .groups(let bench):
      self.perform(bench.run)
    case .scale(let bench):
      self.perform(bench.run)
    case .serve(let server):
      server.run(as: Invocation.program)
    case .serveEmbedded(let server):
      server.run()
    case .serveSQL(let server):
      server.run()
    case .serveScale(let server):
      server.run()
    case .engine(let options):
      let report = try EngineBench(options: options).run()
      Output.write(options.format == .json ? report.json : report.text)
    case .encoding:
      Output.write(try EncodingBench().run())
    }
  }

  private static func perform(
    _ bench: @escaping @Sendable (Promise<ExitCode>) async throws(Failure) -> Report
  ) {
    ProgramRun(Invocation.program).perform(.stopsInOrder, bench)
  }

  private static func draw(_ charts: [Chart], _ path: String?) throws(BenchFailure) {
    guard let path, !Output.write(Chart.svg(charts), toFile: path) else { return }
    throw BenchFailure("'\(path)' could not be written: \(String(cString: strerror(errno)))")
  }

  private nonisolated static func measure(_ options: InProcessOptions) {
    do throws(SocketError) {
      let loop = options.executor == .loop ? try EventLoop.start(named: "raft-bench") : nil
      let measurement: @Sendable () async -> Void = {
        do {
          let row = try await InProcessBench(options: options, loop: loop).run()
          Output.write(options.format == .json ? row.json : row.text)
          exit(0)
        } catch {
          self.fail(error)
        }
      }
      // The clients are children of this task, and prefer what it prefers.
      if let loop {
        Task(executorPreference: loop) { await measurement() }
      } else {
        Task { await measurement() }
      }
    } catch {
      self.fail(error)
    }
  }

  private nonisolated static func measure(_ options: LogOptions) {
    Task.detached {
      do {
        if let count = options.reopens {
          let row = try await ReopenBench(options: options, count: count).run()
          Output.write(options.format == .json ? row.json : row.text)
        } else {
          let row = try await LogBench(options: options).run()
          Output.write(options.format == .json ? row.json : row.text)
        }
        exit(0)
      } catch {
        self.fail(error)
      }
    }
  }

  private nonisolated static func fail(_ error: any Error) -> Never {
    Output.writeError("raft-bench: \(error)\n")
    exit(1)
  }
}

extension Invocation {
  static var formats: [FormatVersion] { self.serverFormats }
}
