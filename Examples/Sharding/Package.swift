// swift-tools-version: 6.3
// A package of its own, as an application's would be. An application says where swift-raft comes from by
// `url:` instead of `path:`.
import PackageDescription

let package = Package(
  name: "Sharding",
  platforms: [.macOS(.v15)],
  dependencies: [
    .package(name: "swift-raft", path: "../..")
  ],
  targets: [
    .executableTarget(
      name: "sharding",
      dependencies: [
        .product(name: "RaftService", package: "swift-raft"),
        .product(name: "RaftTesting", package: "swift-raft"),
      ]),
    .testTarget(
      name: "ShardingTests",
      dependencies: [
        "sharding",
        .product(name: "RaftTesting", package: "swift-raft"),
      ]),
  ]
)
