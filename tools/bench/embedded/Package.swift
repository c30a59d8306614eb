// swift-tools-version: 6.2
import PackageDescription

// This is a package of its own, so that it sees only what any program sees, and weed needs no peer.
let package = Package(
    name: "library-bench",
    dependencies: [.package(name: "weed", path: "../../..")],
    targets: [
        .systemLibrary(name: "CSQLite", providers: [.apt(["libsqlite3-dev"])]),
        .systemLibrary(name: "CRocksDB", providers: [.apt(["librocksdb-dev"])]),
        .executableTarget(
            name: "library-bench",
            dependencies: ["CRocksDB", "CSQLite", .product(name: "Needles", package: "weed")]),
    ])
