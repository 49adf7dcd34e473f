// swift-tools-version: 6.3
// A package of its own, as an application's would be. An application says where swift-raft comes from by
// `url:` instead of `path:`.
import PackageDescription

let package = Package(
  name: "Notes",
  platforms: [.macOS(.v15)],
  dependencies: [
    .package(
      name: "swift-raft", path: "../..", traits: ["ServiceLifecycle", "SwiftLog"]),
    .package(url: "https://github.com/hummingbird-project/hummingbird.git", from: "2.26.0"),
  ],
  targets: [
    .executableTarget(
      name: "notes",
      dependencies: [
        .product(name: "RaftHTTP", package: "swift-raft"),
        .product(name: "RaftService", package: "swift-raft"),
        .product(name: "Hummingbird", package: "hummingbird"),
      ])
  ]
)
