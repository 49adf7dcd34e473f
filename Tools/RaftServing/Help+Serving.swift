package import RaftCommandLine

extension Help.Option {
  /// The options that `serve` lists first, with a program's words on `--data` and `--id`.
  package static func server(data: String, id: String = "Required.") -> [Self] {
    [
      Self("id", "N", "The node ID, unique in the cluster. \(id)"),
      Self(
        "api-addr", "HOST:PORT", "The address of the HTTP API. Required. Port 0: any free port."),
      Self("raft-addr", "HOST:PORT", "The address for Raft messages from peers. Required."),
      Self("data", "DIR", data),
      Self(
        "advertise-api-addr", "HOST:PORT",
        "Where clients reach the server, if not at --api-addr: behind published ports, or when it "
          + "listens on all addresses (0.0.0.0, [::]). Port 0: the port that it listens on."),
      Self("advertise-raft-addr", "HOST:PORT", "Where peers reach it, if not at --raft-addr."),
    ] + self.serverSecurity + [
      Self(
        "log-level", "debug|info|notice|warning|error",
        "The lowest level that is logged to standard error. Default: info."),
      Self("log-format", "text|json", "The format of log lines. Default: text."),
    ]
  }

  /// The option that chooses a ``WireFormat``.
  package static let transport = Self(
    "transport", "tcp|http",
    "How messages are sent to peers: as binary frames over TCP, with JSON as a fallback, or always "
      + "as JSON over HTTP. Default: tcp.")

  /// The option that gives load balancers time to notice a shutdown.
  package static let shutdownDelay = Self(
    "shutdown-delay", "MS",
    "How long the server keeps serving after SIGTERM, while GET /readyz fails, so that load "
      + "balancers notice. Default: 0.")

  /// The option with which a ``ServerProcess`` ends together with its parent.
  package static let parent = Self("parent", "PID", "Exit at once when this parent process ends.")
    .commandLineOnly
}
