#if TLS
import RaftCommandLine
import RaftFiles
import RaftPlatform
import TestPace
import Testing

/// Makes certificates with the program openssl, each in a directory of its name.
struct OpenSSLProgram {
  /// The extensions that `raftctl` of 0.2.0 gave to members and to clients.
  static let released = [
    "basicConstraints=critical,CA:FALSE", "keyUsage=critical,digitalSignature",
    "extendedKeyUsage=serverAuth,clientAuth", "subjectKeyIdentifier=none",
  ]

  let path: String

  /// Calls `body` with the authority `root`.
  static func with(_ body: (OpenSSLProgram) async throws -> Void) async throws {
    let directory = try TemporaryDirectory(prefix: "raft-tls-")
    defer { directory.remove() }
    let program = OpenSSLProgram(path: directory.path)
    try await program.authority("root")
    try await body(program)
  }

  func authority(_ name: String, by issuer: String? = nil) async throws {
    try await self.make(
      name, common: issuer == nil ? "orders authority" : name, by: issuer,
      ["basicConstraints=critical,CA:TRUE", "keyUsage=critical,keyCertSign,cRLSign"])
  }

  /// Makes a certificate, with its issuer as `ca.crt`; without one it signs itself.
  @discardableResult
  func make(
    _ name: String, common: String? = nil, for names: String? = nil, by issuer: String? = "root",
    _ extensions: [String] = []
  ) async throws -> String {
    let own = "\(self.path)/\(name)"
    mkdir(own, 0o755)
    let signer = issuer.map {
      ["-CA", "\(self.path)/\($0)/tls.crt", "-CAkey", "\(self.path)/\($0)/tls.key"]
    }
    let all = extensions + (names.map { ["subjectAltName=\($0)"] } ?? [])
    var words = ["req", "-x509", "-config", "/dev/null", "-days", "30", "-nodes", "-newkey", "ec"]
    words += ["-pkeyopt", "ec_paramgen_curve:P-256", "-subj", "/CN=\(common ?? name)"]
    words += ["-keyout", "\(own)/tls.key", "-out", "\(own)/tls.crt"]
    try await self.run(words + (signer ?? []) + all.flatMap { ["-addext", $0] })
    try self.trust([issuer ?? name], in: name)
    return own
  }

  func trust(_ authorities: [String], in name: String) throws {
    try self.join(authorities.map { "\($0)/tls.crt" }, into: "\(name)/ca.crt")
  }

  func join(_ parts: [String], into file: String) throws {
    let files = SystemFileSystem()
    try files.replaceFile(
      at: "\(self.path)/\(file)",
      with: parts.flatMap { try files.readFile(at: "\(self.path)/\($0)") })
  }

  func encryptKey(_ file: String) async throws {
    let key = "\(self.path)/\(file)"
    try await self.run([
      "pkey", "-in", key, "-aes256", "-passout", "pass:test", "-out", "\(key).new",
    ])
    try self.join(["\(file).new"], into: file)
  }

  /// Points the link `current` at a directory, which replaces all files at once.
  @discardableResult
  func install(_ name: String) throws -> String {
    try #require(symlink(name, "\(self.path)/next") == 0)
    try #require(rename("\(self.path)/next", "\(self.path)/current") == 0)
    return "\(self.path)/current"
  }

  func run(_ words: [String]) async throws {
    let errors = "\(self.path)/errors"
    // From PATH, since the one that macOS has in /usr/bin is LibreSSL.
    let child = try await ChildProcess.start(
      "/usr/bin/env", ["openssl"] + words, standardError: errors)
    let ending = await child.end(within: .generous)
    try #require(
      ending == .exited(0),
      "\(String(decoding: FileContent.bytes(of: errors) ?? [], as: UTF8.self))")
  }
}
#endif
