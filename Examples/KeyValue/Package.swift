// swift-tools-version: 6.3
import PackageDescription

let package = Package(
  name: "KeyValue",
  platforms: [.macOS(.v15)],
  dependencies: [
    // An application names the repository with `url:` instead.
    .package(name: "swift-raft", path: "../..")
  ],
  targets: [
    .executableTarget(
      name: "keyvalue",
      dependencies: [
        .product(name: "Raft", package: "swift-raft"),
        .product(name: "RaftFiles", package: "swift-raft"),
        .product(name: "RaftHTTP", package: "swift-raft"),
        .product(name: "RaftStoreCoding", package: "swift-raft"),
      ]),
    .testTarget(
      name: "KeyValueTests",
      dependencies: [
        "keyvalue",
        .product(name: "RaftStoreTesting", package: "swift-raft"),
        .product(name: "RaftTransportTesting", package: "swift-raft"),
      ]),
  ]
)
