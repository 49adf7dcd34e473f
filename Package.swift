// swift-tools-version: 6.3
import PackageDescription

/// Swift 6 mode and the upcoming features.
let language: [SwiftSetting] = [
  .swiftLanguageMode(.v6),
  .enableUpcomingFeature("ExistentialAny"),
  .enableUpcomingFeature("InternalImportsByDefault"),
  .enableUpcomingFeature("MemberImportVisibility"),
  .enableUpcomingFeature("NonisolatedNonsendingByDefault"),
]
/// Warnings are errors only in the project's own checks, whose Makefile sets this variable: Xcode
/// and Swift Build suppress the warnings of dependencies, which conflicts with the setting.
let strict: [SwiftSetting] =
  language
  + (Context.environment["SWIFT_RAFT_STRICT"] == "1" ? [.treatAllWarnings(as: .error)] : [])

/// The tag or commit that `--version` prints; `make dist` sets this variable.
let version: [CSetting]? = Context.environment["SWIFT_RAFT_VERSION"].map {
  [.define("RAFT_BUILD_VERSION", to: "\"\($0)\"")]
}

/// A target of the library; of the programs, if it lies outside Sources.
func module(
  _ name: String, on lower: [Target.Dependency] = [], in directory: String? = nil,
  embedding files: [String] = []
) -> Target {
  .target(
    name: name, dependencies: lower, path: directory.map { "\($0)/\(name)" },
    resources: files.map { .embedInCode($0) }, swiftSettings: strict)
}

/// A program.
func program(
  _ name: String, on lower: [Target.Dependency], in directory: String = "Tools",
  linking libraries: [LinkerSetting] = []
) -> Target {
  .executableTarget(
    name: name, dependencies: ["RaftPlatform"] + lower, path: "\(directory)/\(name)",
    swiftSettings: strict, linkerSettings: libraries)
}

/// The tests of a target; those of a program need a name of their own.
func tests(
  of name: String, named testName: String? = nil, with others: [Target.Dependency] = [],
  besides directories: [String] = []
) -> Target {
  .testTarget(
    name: testName ?? "\(name)Tests",
    dependencies: [.init(stringLiteral: name), "TestPace"]
      + (name == "RaftPlatform" ? [] : ["RaftPlatform"]) + others,
    exclude: directories, swiftSettings: strict)
}

extension Target.Dependency {
  /// A target that is used only if the trait is on, and otherwise needs nothing installed.
  static func rocksDB(_ name: String) -> Self {
    .target(name: name, condition: .when(traits: ["RocksDB"]))
  }

  static func sqlite(_ name: String) -> Self {
    .target(name: name, condition: .when(traits: ["SQLite"]))
  }

  static func tls(_ name: String) -> Self {
    .target(name: name, condition: .when(traits: ["TLS"]))
  }

  /// A product of another package, which is fetched only if the trait is on.
  static func product(_ name: String, of package: String, with trait: String) -> Self {
    .product(name: name, package: package, condition: .when(traits: [trait]))
  }
}

/// What other packages offer to RaftService; nothing, unless a trait is on.
let ecosystem: [Target.Dependency] = [
  .product("ServiceLifecycle", of: "swift-service-lifecycle", with: "ServiceLifecycle"),
  .product("Logging", of: "swift-log", with: "SwiftLog"),
  .product("CoreMetrics", of: "swift-metrics", with: "SwiftMetrics"),
]

// A target imports only targets of lower layers; ARCHITECTURE.md lists them.
let package = Package(
  name: "swift-raft",
  platforms: [.macOS(.v15)],
  products: [
    .library(name: "Raft", targets: ["Raft"]),
    .library(name: "RaftService", targets: ["RaftService"]),
    .library(name: "RaftSessions", targets: ["RaftSessions"]),
    .library(name: "RaftCoordination", targets: ["RaftCoordination"]),
    .library(name: "RaftMemoryStore", targets: ["RaftMemoryStore"]),
    .library(name: "RaftFileStore", targets: ["RaftFileStore"]),
    .library(name: "RaftRocksDBStore", targets: ["RaftRocksDBStore"]),
    .library(name: "RaftSQLite", targets: ["RaftSQLite"]),
    .library(name: "RaftTCPTransport", targets: ["RaftTCPTransport"]),
    .library(name: "RaftHTTPTransport", targets: ["RaftHTTPTransport"]),
    .library(name: "RaftHTTP", targets: ["RaftHTTP"]),
    .library(name: "RaftTLS", targets: ["RaftTLS"]),
    .library(name: "RaftStoreCoding", targets: ["RaftStoreCoding"]),
    .library(name: "RaftFiles", targets: ["RaftFiles"]),
    .library(name: "RaftTesting", targets: ["RaftTesting"]),
    .library(name: "RaftStoreTesting", targets: ["RaftStoreTesting"]),
    .library(name: "RaftTransportTesting", targets: ["RaftTransportTesting"]),
    .library(name: "RaftSimulator", targets: ["RaftSimulator"]),
    .executable(name: "raft-sim", targets: ["raft-sim"]),
    .executable(name: "raft-kv", targets: ["raft-kv"]),
    .executable(name: "raft-bench", targets: ["raft-bench"]),
    .executable(name: "raftctl", targets: ["raftctl"]),
    .executable(name: "raft-chaos", targets: ["raft-chaos"]),
    .executable(name: "raft-endurance", targets: ["raft-endurance"]),
    .library(name: "raft-faults", type: .dynamic, targets: ["CRaftFaults"]),
    .executable(name: "sensor-fleet", targets: ["sensor-fleet"]),
  ],
  traits: [
    .trait(
      name: "RocksDB",
      description: "Stores in RocksDB: RaftRocksDBStore has content. Needs the system's librocksdb."
    ),
    .trait(
      name: "SQLite",
      description: "State in SQLite: RaftSQLite has content. Needs the system's libsqlite3."),
    .trait(
      name: "TLS",
      description: "Encrypted connections: RaftTLS has content. Needs the system's OpenSSL 3."),
    .trait(
      name: "ServiceLifecycle",
      description: "Nodes and servers are services of swift-service-lifecycle; see RaftService."),
    .trait(
      name: "SwiftLog", description: "What happens on a node goes to swift-log; see RaftService."),
    .trait(
      name: "SwiftMetrics",
      description: "What a node counts and measures goes to swift-metrics; see RaftService."),
  ],
  // Each is used behind a trait alone, so that it is fetched only if the trait is on.
  dependencies: [
    .package(url: "https://github.com/apple/swift-log.git", from: "1.7.0"),
    .package(url: "https://github.com/apple/swift-metrics.git", from: "2.7.0"),
    .package(url: "https://github.com/swift-server/swift-service-lifecycle.git", from: "2.5.0"),
  ],
  targets: [
    // Sources: the library, its lowest layer first.
    .target(name: "CRaftPlatform"),
    .target(name: "CRaftChecksum"),
    // A target's name must be unique among all packages of an application, so these have a prefix.
    .systemLibrary(
      name: "CRaftRocksDB", path: "Sources/CRocksDB", pkgConfig: "rocksdb",
      providers: [.apt(["librocksdb-dev"]), .brew(["rocksdb"])]),
    .target(name: "CRocksDBLog", dependencies: [.rocksDB("CRaftRocksDB")]),
    .systemLibrary(
      name: "CRaftOpenSSL", path: "Sources/COpenSSL", pkgConfig: "openssl",
      providers: [.apt(["libssl-dev"]), .brew(["openssl@3"])]),
    .systemLibrary(
      name: "CRaftSQLite", path: "Sources/CSQLite", providers: [.apt(["libsqlite3-dev"])]),
    module("RaftPlatform", on: ["CRaftPlatform"]),
    module("RaftConcurrency", on: ["RaftCollections", "RaftPlatform"]),
    module("RaftEngine"),
    module("RaftCollections"),
    module("RaftFiles", on: ["RaftPlatform", "RaftConcurrency"]),
    module("RaftJSON"),
    module("RaftSockets", on: ["RaftCollections", "RaftPlatform", "RaftConcurrency"]),
    // The runtime and the public API; HTTP.
    module(
      "Raft", on: ["RaftCollections", "RaftPlatform", "RaftEngine", "RaftConcurrency", "RaftCodec"]),
    module("RaftHTTP", on: ["RaftCollections", "RaftPlatform", "RaftSockets"]),
    // Without its trait, it has only declarations that name the trait.
    module(
      "RaftTLS",
      on: ["RaftPlatform", "RaftConcurrency", "RaftFiles", "RaftSockets", .tls("CRaftOpenSSL")]),
    module("RaftSessions", on: ["RaftCollections", "Raft", "RaftConcurrency"]),
    module("RaftCoordination", on: ["RaftCollections", "Raft", "RaftSessions", "RaftConcurrency"]),
    module(
      "RaftCluster",
      on: ["RaftCollections", "Raft", "RaftSessions", "RaftCoordination", "RaftConcurrency"]),
    // Formats.
    module("RaftCodec", on: ["RaftCollections", "RaftEngine", "CRaftChecksum"]),
    // Stores and transports.
    module(
      "RaftMemoryStore", on: ["RaftPlatform", "Raft", "RaftCodec", "RaftConcurrency", "RaftFiles"]),
    module(
      "RaftFileStore", on: ["RaftCollections", "Raft", "RaftCodec", "RaftFiles", "RaftConcurrency"]),
    // Without its trait, it has only declarations that name the trait.
    module(
      "RaftRocksDBStore",
      on: [
        "RaftPlatform", "Raft", "RaftCodec", "RaftFiles", "RaftConcurrency",
        .rocksDB("CRaftRocksDB"),
        .rocksDB("CRocksDBLog"),
      ]),
    module("RaftStoreCoding", on: ["Raft", "RaftCodec"]),
    module(
      "RaftHTTPTransport",
      on: ["RaftSockets", "Raft", "RaftCodec", "RaftConcurrency", "RaftHTTP", "RaftJSON"]),
    // Frames, and JSON for servers that know none.
    module(
      "RaftTCPTransport",
      on: [
        "Raft", "RaftCodec", "RaftConcurrency", "RaftHTTP", "RaftHTTPTransport", "RaftSockets",
        "RaftPlatform",
      ]),
    // A server in one object.
    module(
      "RaftService",
      on: [
        "RaftPlatform", "Raft", "RaftFileStore", "RaftTCPTransport", "RaftSockets",
        "RaftConcurrency", "RaftFiles", "RaftCluster", "RaftCoordination", "RaftSessions",
        "RaftCodec", "RaftHTTPTransport", "RaftCollections", "RaftHTTP", .tls("RaftTLS"),
      ] + ecosystem),
    // Without its trait, it has only declarations that name the trait.
    module(
      "RaftSQLite",
      on: [
        "RaftPlatform", "Raft", "RaftService", "RaftCluster", "RaftCodec", "RaftCollections",
        "RaftFiles", "RaftConcurrency", "RaftJSON", .sqlite("CRaftSQLite"),
      ]),
    // Products for tests.
    module(
      "RaftTesting",
      on: [
        "RaftPlatform", "Raft", "RaftService", "RaftCluster", "RaftCollections", "RaftConcurrency",
        "RaftFiles", "RaftFileStore", "RaftMemoryStore",
      ]),
    module(
      "RaftStoreTesting",
      on: ["RaftPlatform", "Raft", "RaftFiles", "RaftMemoryStore", "RaftConcurrency"]),
    module(
      "RaftTransportTesting",
      on: ["Raft", "RaftMemoryStore", "RaftStoreTesting", "RaftConcurrency"]),
    module(
      "RaftSimulator",
      on: [
        "RaftCollections", "RaftPlatform", "Raft", "RaftEngine", "RaftMemoryStore",
        "RaftConcurrency", "RaftSessions", "RaftCoordination", "RaftJSON", "RaftCluster",
      ]),
    // Tools: the programs, and what they have in common.
    .target(name: "CRaftMemory", path: "Tools/CRaftMemory"),
    .target(name: "CRaftBench", path: "Tools/CRaftBench"),
    .target(name: "CRaftSanitizer", path: "Tools/CRaftSanitizer"),
    .target(name: "CRaftFaults", path: "Tools/CRaftFaults"),
    .target(name: "CRaftVersion", path: "Tools/CRaftVersion", cSettings: version),
    module(
      "RaftCommandLine",
      on: ["RaftPlatform", "RaftConcurrency", "CRaftSanitizer", "CRaftVersion"], in: "Tools"),
    module(
      "RaftServing",
      on: [
        "RaftPlatform", "Raft", "RaftFiles", "RaftHTTP", "RaftHTTPTransport", "RaftJSON",
        "RaftSockets", "RaftTLS", "RaftCommandLine", "RaftConcurrency", "RaftService",
        "RaftTCPTransport", "RaftCollections", "RaftFileStore", .sqlite("RaftSQLite"),
        .rocksDB("RaftRocksDBStore"),
      ],
      in: "Tools",
      embedding: ["dashboard.html", "dashboard.css", "dashboard.js", "icon.svg"].map {
        "Dashboard/Page/\($0)"
      }),
    module(
      "RaftFaultRun",
      on: [
        "RaftConcurrency", "RaftFiles", "RaftFileStore", "RaftMemoryStore", "RaftService",
        "RaftCluster", "RaftTesting", .sqlite("RaftSQLite"),
      ], in: "Tools"),
    program(
      "raft-sim",
      on: [
        "RaftJSON", "RaftSimulator", "Raft", "RaftCommandLine", "RaftConcurrency", "RaftFaultRun",
      ]),
    program(
      "raft-kv",
      on: [
        "RaftCollections", "Raft", "RaftMemoryStore", "RaftFileStore", "RaftHTTP",
        "RaftHTTPTransport", "RaftTCPTransport", "RaftJSON", "RaftConcurrency", "RaftCommandLine",
        "RaftServing", "RaftService", "RaftSessions", "RaftFiles", "CRaftMemory",
        .rocksDB("RaftRocksDBStore"), .sqlite("RaftSQLite"),
      ]),
    program(
      "raft-bench",
      on: [
        "RaftCollections", "Raft", "RaftEngine", "RaftMemoryStore", "RaftFileStore", "RaftFiles",
        "RaftConcurrency", "RaftHTTP", "RaftJSON", "RaftSockets", "RaftCommandLine", "RaftServing",
        "RaftService", "RaftStoreTesting", "RaftTCPTransport", "CRaftBench",
        .rocksDB("RaftRocksDBStore"),
        .rocksDB("CRaftRocksDB"), .sqlite("RaftSQLite"),
      ]),
    // Servers run with the library raft-faults before the system's; this program is without it.
    program(
      "raft-chaos",
      on: [
        "Raft", "RaftSimulator", "RaftHTTP", "RaftHTTPTransport", "RaftJSON", "RaftFiles",
        "RaftConcurrency", "RaftCommandLine", "RaftServing", "RaftService", "RaftFaultRun",
        .sqlite("RaftSQLite"),
      ]),
    program(
      "raft-endurance",
      on: [
        "RaftCommandLine", "RaftConcurrency", "RaftFiles", "RaftFileStore", "RaftHTTP",
        "RaftService", "RaftServing", "CRaftMemory", .sqlite("RaftSQLite"),
      ]),
    program(
      "raftctl",
      on: [
        "Raft", "RaftFileStore", "RaftHTTPTransport", "RaftJSON", "RaftCommandLine", "RaftServing",
        "RaftConcurrency", "RaftHTTP", "RaftService", "RaftCluster", .sqlite("RaftSQLite"),
      ]),
    // Examples.
    module("SensorFleetModel", on: ["RaftJSON"], in: "Examples/SensorFleet"),
    program(
      "sensor-fleet",
      on: [
        "CRaftMemory", "RaftCollections", "Raft", "RaftFileStore", "RaftHTTP", "RaftHTTPTransport",
        "RaftJSON", "RaftConcurrency", "RaftCodec", "RaftFiles", "RaftCommandLine", "RaftServing",
        "RaftService", "SensorFleetModel",
      ],
      in: "Examples/SensorFleet", linking: [.linkedLibrary("iconv", .when(platforms: [.macOS]))]),
    // Tests.
    module(
      "TestNetwork", on: ["Raft", "RaftCodec", "RaftSockets", "TestPace"],
      in: "Tests"),
    module(
      "TestNodes",
      on: ["Raft", "RaftConcurrency", "RaftMemoryStore", "RaftStoreTesting", "TestPace"],
      in: "Tests"),
    module(
      "TestServers",
      on: [
        "RaftCommandLine", "RaftConcurrency", "RaftFileStore", "RaftFiles", "RaftService",
        "RaftServing", "RaftStoreTesting", "RaftTesting", "TestPace",
      ],
      in: "Tests"),
    .target(name: "CTestLimits", dependencies: ["CRaftPlatform"], path: "Tests/CTestLimits"),
    module("TestPace", on: ["RaftPlatform", "RaftConcurrency", "CTestLimits"], in: "Tests"),
    .target(name: "CProcessCensus", path: "Tests/CProcessCensus"),
    // AgingTests start it. They do not link it, since it replaces malloc.
    program(
      "raft-aging",
      on: [
        "CProcessCensus", "RaftCluster", "RaftCommandLine", "RaftConcurrency", "RaftFileStore",
        "RaftMemoryStore", "RaftService", "RaftTesting", .sqlite("RaftSQLite"),
      ],
      in: "Tests"),
    // .ci/freeze-release links it to a release; RaftReleaseTests use its applications.
    program(
      "raft-freeze",
      on: ["Raft", "RaftCoordination", "RaftService", "RaftSessions", .sqlite("RaftSQLite")],
      in: "Tests"),
    tests(of: "RaftPlatform", with: ["RaftConcurrency"]),
    tests(of: "RaftEngine"),
    tests(of: "RaftCollections", with: ["RaftEngine"]),
    tests(of: "RaftFiles", with: ["RaftConcurrency", "RaftStoreTesting"]),
    tests(of: "RaftJSON", with: ["RaftEngine"]),
    tests(of: "RaftSockets"),
    tests(of: "RaftHTTP", with: ["RaftEngine"]),
    // Empty unless the trait is on.
    tests(
      of: "RaftTLS",
      with: [
        "Raft", "RaftConcurrency", "RaftSockets", "RaftHTTP", "RaftHTTPTransport",
        "RaftMemoryStore", "RaftFiles", "RaftCommandLine", "RaftService", "RaftServing",
      ]),
    tests(
      of: "Raft",
      with: [
        "RaftMemoryStore", "RaftFileStore", "RaftFiles", "RaftStoreTesting", "RaftConcurrency",
        "TestNodes",
      ]),
    tests(of: "RaftSessions", with: ["Raft", "RaftMemoryStore", "RaftStoreTesting", "TestNodes"]),
    tests(
      of: "RaftCoordination",
      with: ["Raft", "RaftConcurrency", "RaftSessions", "RaftStoreTesting", "TestNodes"]),
    tests(of: "RaftCodec", with: ["TestNetwork"]),
    tests(of: "RaftStoreCoding", with: ["Raft"]),
    tests(of: "RaftMemoryStore", with: ["RaftStoreTesting", "RaftConcurrency"]),
    tests(of: "RaftFileStore", with: ["RaftStoreTesting", "TestNodes"], besides: ["Fixtures"]),
    // Empty unless the trait is on.
    tests(
      of: "RaftRocksDBStore",
      with: [
        "Raft", "RaftFiles", "RaftStoreTesting", .rocksDB("CRaftRocksDB"),
      ],
      besides: ["Fixtures"]),
    // Empty unless the trait is on.
    tests(
      of: "RaftSQLite",
      with: [
        "Raft", "RaftService", "RaftSessions", "RaftFiles", "RaftStoreTesting", "RaftCommandLine",
        "RaftConcurrency", "RaftCluster", "RaftServing", "TestServers", "RaftTesting",
      ],
      besides: ["Fixtures"]),
    tests(
      of: "RaftHTTPTransport",
      with: ["RaftConcurrency", "RaftMemoryStore", "TestNetwork", "TestNodes"]),
    tests(
      of: "RaftTCPTransport",
      with: ["RaftConcurrency", "RaftMemoryStore", "RaftServing", "TestNetwork", "TestNodes"]),
    tests(
      of: "RaftTransportTesting",
      with: [
        "Raft", "RaftConcurrency", "RaftHTTP", "RaftHTTPTransport", "RaftMemoryStore",
        "RaftSockets", "RaftTCPTransport", "RaftTLS", "RaftCommandLine", "TestNetwork",
      ],
      besides: ["Fixtures"]),
    tests(
      of: "RaftService",
      with: ["RaftCommandLine", "RaftConcurrency", "RaftMemoryStore", "RaftServing", "TestServers"]
        + ["TestNetwork", "TestNodes", "RaftTesting", "RaftStoreTesting", "RaftHTTP"] + ecosystem
        + [
          .product("UnixSignals", of: "swift-service-lifecycle", with: "ServiceLifecycle"),
          .product("InMemoryLogging", of: "swift-log", with: "SwiftLog"),
          .product("MetricsTestKit", of: "swift-metrics", with: "SwiftMetrics"),
        ]),
    tests(
      of: "RaftSimulator",
      with: [
        "raft-sim", "RaftCommandLine", "RaftStoreTesting", "RaftConcurrency", "RaftSessions",
        "RaftCoordination", "RaftCluster",
      ],
      besides: ["Transcripts"]),
    tests(
      of: "RaftTesting",
      with: ["RaftConcurrency", "RaftFiles", "RaftMemoryStore", .sqlite("RaftSQLite")]),
    // The rows that need SQLite or TLS run only with those traits.
    tests(
      of: "RaftService", named: "RaftRemedyTests",
      with: [
        "Raft", "RaftCluster", "RaftCommandLine", "RaftConcurrency", "RaftFileStore", "RaftFiles",
        "RaftMemoryStore", "RaftSockets", "RaftTesting", "TestServers", .sqlite("RaftSQLite"),
        .tls("RaftTLS"), .tls("CRaftOpenSSL"),
      ]),
    tests(
      of: "raft-freeze", named: "RaftReleaseTests",
      with: [
        "Raft", "RaftCommandLine", "RaftConcurrency", "RaftCoordination", "RaftFiles",
        "RaftMemoryStore", "RaftService", "RaftSessions", "RaftTesting", "TestServers",
      ],
      besides: ["Fixtures"]),
    tests(of: "RaftCommandLine", with: ["RaftConcurrency"]),
    tests(
      of: "RaftServing",
      with: [
        "Raft", "RaftCommandLine", "RaftHTTP", "RaftSockets", "RaftConcurrency", "RaftJSON",
        "RaftHTTPTransport", "RaftService", "RaftTesting",
      ]),
    tests(of: "SensorFleetModel", with: ["RaftEngine", "RaftJSON"]),
    tests(
      of: "sensor-fleet", named: "SensorFleetTests",
      with: [
        "SensorFleetModel", "Raft", "RaftCommandLine", "RaftFiles", "RaftConcurrency",
        "RaftFileStore", "RaftHTTP", "RaftJSON", "RaftSimulator", "RaftStoreTesting",
      ]),
    tests(
      of: "raftctl", named: "RaftControlTests",
      with: [
        "Raft", "RaftCommandLine", "RaftFileStore", "RaftFiles", "RaftJSON", "RaftConcurrency",
        "RaftHTTP", "RaftService", "RaftServing", "RaftTesting", "TestServers",
        .sqlite("RaftSQLite"),
      ]),
    tests(
      of: "raft-bench", named: "RaftBenchTests",
      with: ["RaftSockets", "RaftCommandLine", "RaftConcurrency"]),
    tests(
      of: "raft-chaos", named: "RaftChaosTests",
      with: ["RaftCommandLine", "RaftConcurrency", "RaftFiles", "RaftSimulator", "RaftServing"]),
    tests(of: "raft-endurance", named: "RaftEnduranceTests", with: ["RaftCommandLine"]),
    tests(
      of: "raft-kv", named: "RaftKVTests",
      with: [
        "Raft", "RaftMemoryStore", "RaftCommandLine", "RaftServing", "RaftFileStore", "RaftHTTP",
        "RaftJSON", "RaftConcurrency", "RaftSessions", "TestServers", .rocksDB("RaftRocksDBStore"),
        .sqlite("RaftSQLite"),
      ]),
  ],
  cxxLanguageStandard: .cxx17
)

/// The names in an environment variable, separated by commas.
func names(in variable: String) -> [String] {
  Context.environment[variable]?.split(separator: ",").map(String.init) ?? []
}

// With this variable, every command in a checkout uses the same traits, and so the same build.
if case let traits = names(in: "SWIFT_RAFT_TRAITS"), !traits.isEmpty {
  package.traits.insert(.default(enabledTraits: Set(traits)))
}

// All test targets link into one program, so `swift test --filter` builds everything. This variable
// keeps only the named targets and their dependencies.
if case var pending = names(in: "SWIFT_RAFT_ONLY"), !pending.isEmpty {
  var kept: Set<String> = []
  while let name = pending.popLast() {
    guard let target = package.targets.first(where: { $0.name == name }) else {
      fatalError("SWIFT_RAFT_ONLY names \(name), which is not a target")
    }
    guard kept.insert(name).inserted else { continue }
    for dependency in target.dependencies {
      switch dependency {
      case .targetItem(let name, _), .byNameItem(let name, _): pending.append(name)
      default: break
      }
    }
  }
  package.targets.removeAll { !kept.contains($0.name) }
  // SwiftPM fetches a package that no target uses, whatever the traits are.
  if !kept.contains("RaftService") { package.dependencies = [] }
  package.products.removeAll { product in
    let targets = (product as? Product.Library)?.targets ?? [product.name]
    return !targets.allSatisfy(kept.contains)
  }
}
