// swift-tools-version: 6.2
import PackageDescription

/// Every target builds with these.
let language: [SwiftSetting] = [
    .enableUpcomingFeature("ExistentialAny"), .enableUpcomingFeature("InternalImportsByDefault"),
    .enableUpcomingFeature("MemberImportVisibility"),
]

/// The project's settings.
///
/// Warnings are not errors here, because each release of Swift has others. `tools/test` fails on them.
let strict = [SwiftSetting.strictMemorySafety()] + language

/// A target with the project's settings, by its path under `Sources/`, which ends in its name.
func library(_ path: String, _ dependencies: [Target.Dependency], _ settings: SwiftSetting...)
    -> Target
{
    .target(
        name: String(path.split(separator: "/").last ?? ""), dependencies: dependencies,
        path: "Sources/\(path)", swiftSettings: strict + settings)
}

/// A library whose objects are confined to one thread.
///
/// Exclusivity checks would take a third of its time, so only debug builds and tests make them.
func confined(_ path: String, _ dependencies: [Target.Dependency], _ settings: SwiftSetting...)
    -> Target
{
    let unchecked = SwiftSetting.unsafeFlags(
        ["-enforce-exclusivity=unchecked"], .when(configuration: .release))
    let target = library(path, dependencies, unchecked)
    target.swiftSettings? += settings
    return target
}

/// Lets async functions stay on their caller's executor, which they would otherwise look up at each call.
let staysOnCaller = SwiftSetting.enableUpcomingFeature("NonisolatedNonsendingByDefault")

/// A library whose code runs once per command or log entry, and never once per request.
///
/// The optimizer takes most of a build's time, so release builds leave these libraries unoptimized,
/// though without assertions. Without the last flag, the compiler would check their types twice.
func cold(_ path: String, _ dependencies: [Target.Dependency]) -> Target {
    let unoptimized = SwiftSetting.unsafeFlags(
        ["-Onone", "-assert-config", "Release", "-no-emit-module-separately-wmo"],
        .when(configuration: .release))
    return library(path, dependencies, unoptimized)
}

/// A test target under `Tests/`, with the project's settings.
func tests(_ name: String, _ dependencies: [Target.Dependency]) -> Target {
    .testTarget(name: name, dependencies: dependencies, swiftSettings: strict)
}

let package = Package(
    name: "weed",
    products: [.library(name: "Needles", targets: ["Needles"])],
    targets: [
        // The layers run from top to bottom, and a module depends only on modules listed after it.
        // docs/internals/architecture.md describes each module.

        // MARK: Command line
        .executableTarget(
            name: "weed", dependencies: ["Program"], swiftSettings: strict,
            // The loader binds all symbols at the start, so that it can make their table read-only.
            linkerSettings: [.unsafeFlags(["-Xlinker", "-z", "-Xlinker", "now"])]),
        cold(
            "Commands/Program",
            [
                "Access", "AdminClient", "AdminDocuments", "Backup", "BucketMessages", "Buckets",
                "Bytes", "CRuntime", "Cluster", "ClusterClient", "ClusterCommands",
                "CommandSupport", "Console", "Flags", "Gateway", "HTTPClient", "HTTPServer",
                "Images", "LMDB",
                "Locks", "Log", "Master", "MasterAPI", "MasterClient", "Metrics", "Mirror", "Model",
                "Needles", "PeerCalls", "Platform", "RPC", "Raft", "RaftLog", "RaftNode",
                "ReplicaControl", "S3Client", "Security", "Sockets", "StorageCommands", "Volume",
                "VolumeAPI", "VolumeCopy", "WireMessages",
            ]),
        library(
            "Commands/StorageCommands",
            [
                "AdminClient", "Backup", "Bytes", "ClusterClient", "ClusterCommands",
                "CommandSupport", "Flags", "HTTPClient", "Locks", "Log", "Model", "Needles",
                "Platform", "ReplicaControl", "Sockets", "VolumeCopy",
            ]),
        cold(
            "Commands/ClusterCommands",
            [
                "AdminClient", "AdminDocuments", "ClusterClient", "CommandSupport", "Flags",
                "HTTPClient", "Log", "Model", "PeerCalls", "Platform", "RPC", "ReplicaControl",
                "Sockets", "WireMessages",
            ]),
        cold(
            "Commands/CommandSupport",
            [
                "AdminClient", "AdminDocuments", "ClusterClient", "Flags", "Locks", "Log", "Model",
                "Platform", "ReplicaControl",
            ]),

        // MARK: Administration
        library(
            "Admin/MasterAPI",
            [
                "Access", "AdminDocuments", "Allocation", "BucketMessages", "BucketPages", "Bytes",
                "Cluster", "ClusterClient",
                "HTTPClient", "HTTPServer", "Locks", "Log", "Master", "Metrics", "Model", "Pages",
                "PeerCalls", "Platform", "RPC", "Raft", "ReplicaControl", "Sockets",
            ]),
        cold(
            "Admin/BucketPages",
            [
                "Access", "Allocation", "BucketMessages", "Bytes", "Cluster", "ClusterClient",
                "HTTPClient", "HTTPServer", "Locks", "Master", "Model", "Pages", "Platform",
                "ReplicaControl",
            ]),
        library(
            "Admin/VolumeAPI",
            [
                "Access", "BucketStorage", "Bytes", "ClusterClient", "Erasure", "HTTPClient",
                "HTTPServer", "Images", "Locks", "Log", "MasterClient", "Metrics", "Model",
                "Needles", "Pages", "PeerCalls", "Platform", "RPC", "ReplicaControl", "Replication",
                "Shards", "Sockets", "Volume", "VolumeCopy", "WireMessages",
            ]),

        // MARK: Servers and clients
        library(
            "Master",
            [
                "Access", "Allocation", "BucketMessages", "Bytes", "Cluster", "ClusterClient",
                "HTTPClient", "HTTPServer", "Locks", "Log", "Metrics", "Model", "Pages",
                "PeerCalls", "Platform", "RPC", "Raft", "RaftLog", "RaftNode", "ReplicaControl",
                "Sockets", "WireMessages",
            ]),
        library(
            "Volume",
            [
                "Access", "BucketMessages", "BucketStorage", "Bytes", "CGzip", "Digests", "Erasure",
                "HTTPClient", "HTTPServer", "Images", "Locks", "Log", "Metrics", "Model", "Needles",
                "Pages", "PeerCalls", "Platform", "RPC", "ReplicaControl", "Replication", "Shards",
                "Sockets", "WireMessages",
            ]),
        cold("S3/Console", ["Bytes", "ConsoleFiles", "Digests", "HTTPServer"]),
        .target(
            name: "ConsoleFiles", path: "Sources/S3/ConsoleFiles", exclude: ["web"],
            cSettings: [.headerSearchPath("web")]),
        confined(
            "S3/Gateway",
            [
                "Access", "BucketMessages", "Buckets", "Bytes", "CISAL", "ClusterClient", "Digests",
                "Flags", "HTTPClient", "HTTPServer", "Images", "Locks", "Log", "Metrics", "Model",
                "Platform", "S3Client", "Sockets",
            ], staysOnCaller),
        library(
            "Commands/Backup",
            [
                "AdminClient", "AdminDocuments", "BucketMessages", "Buckets", "Bytes",
                "ClusterClient", "Locks", "Log",
                "Metrics", "Model", "Needles", "PeerCalls", "Platform", "RPC", "ReplicaControl",
                "VolumeCopy", "WireMessages",
            ]),
        cold(
            "Clients/AdminClient",
            [
                "AdminDocuments", "Allocation", "ClusterClient", "HTTPClient", "Locks", "Model",
                "PeerCalls", "Platform", "RPC", "ReplicaControl", "Sockets", "WireMessages",
            ]),
        library(
            "Clients/VolumeCopy",
            [
                "ClusterClient", "Erasure", "Locks", "Log", "Model", "Needles", "PeerCalls",
                "Platform", "RPC", "ReplicaControl", "WireMessages",
            ]),
        library(
            "Clients/ClusterClient",
            [
                "Access", "BucketMessages", "Bytes", "HTTPClient", "HTTPServer", "Locks", "Log",
                "Model", "PeerCalls", "Platform", "RPC", "ReplicaControl", "Sockets",
                "WireMessages",
            ]),
        library(
            "Clients/MasterClient",
            ["Locks", "Log", "Model", "PeerCalls", "RPC", "ReplicaControl", "WireMessages"]),

        // MARK: Coordination
        library(
            "S3/Buckets", ["BucketMessages", "Bytes", "Digests", "Locks", "Model"], staysOnCaller),
        library(
            "S3/BucketStorage",
            [
                "BucketMessages", "Bytes", "Digests", "LMDB", "Locks", "Model", "Needles",
                "Platform", "ReplicaControl", "Replication",
            ], staysOnCaller),
        library(
            "Coordination/Mirror",
            [
                "BucketMessages", "Bytes", "Locks", "Model", "Needles", "ReplicaControl",
                "Replication",
            ]),
        library(
            "Coordination/Cluster", ["Allocation", "Locks", "Model", "Platform", "ReplicaControl"]),
        library(
            "Coordination/Shards",
            [
                "Bytes", "Erasure", "Locks", "Log", "Model", "Needles", "Platform",
                "ReplicaControl", "Replication",
            ]),
        library(
            "Coordination/Replication",
            ["Bytes", "Locks", "Log", "Model", "Needles", "Platform", "ReplicaControl"]),
        library("Coordination/Allocation", ["Model", "ReplicaControl", "WireMessages"]),
        library(
            "Coordination/RaftNode",
            ["Bytes", "Locks", "Log", "Model", "Platform", "Raft", "RaftLog", "Sockets"]),
        cold("RaftLog", ["LMDB", "Locks", "Model", "Platform", "Raft"]),
        library("Coordination/Raft", ["Model"]),

        // MARK: Network
        confined(
            "Protocol/PeerCalls",
            ["Locks", "Model", "RPC", "ReplicaControl", "Sockets", "WireMessages"]),
        confined(
            "Network/RPC",
            ["Access", "Bytes", "CNGHTTP2", "Locks", "Log", "Model", "Sockets", "WireMessages"]),
        library(
            "Network/S3Client",
            [
                "Bytes", "CExpat", "Digests", "HTTPClient", "HTTPServer", "Locks", "Model",
                "Platform", "Sockets",
            ]),
        confined("Network/HTTPClient", ["Bytes", "HTTPServer", "Locks", "Model", "Sockets"]),
        confined(
            "Network/HTTPServer",
            ["Access", "Bytes", "Locks", "Log", "Metrics", "Model", "Platform", "Sockets"]),
        library("Network/Access", ["Digests", "Locks", "Model", "Platform", "Sockets"]),
        confined("Network/Sockets", ["Bytes", "COpenSSL", "CPosix", "Locks", "Platform"]),
        cold("Protocol/AdminDocuments", ["Model", "ReplicaControl"]),
        library("Protocol/BucketMessages", ["Bytes", "Digests", "Model"]),
        library("Protocol/ReplicaControl", ["Model"]),
        .target(
            name: "WireMessages", path: "Sources/Protocol/WireMessages", exclude: ["Protos"],
            swiftSettings: strict),

        // MARK: Storage
        library(
            "Needles", ["Bytes", "CGzip", "LMDB", "Locks", "Log", "Metrics", "Model", "Platform"]),
        library("Support/Erasure", ["CISAL", "Locks", "Model", "Platform"]),
        library("Support/LMDB", ["CLMDB", "CPosix", "Locks"]),

        // MARK: Support
        library(
            "Support/Images", ["Bytes", "CImages", "Locks", "Log", "Metrics", "Model", "Platform"]),
        cold("Support/Pages", ["Digests", "Locks", "Log", "Model"]),
        library("Support/Security", ["Flags", "Locks", "Model", "Platform"]),
        cold("Support/Flags", ["Model"]),
        library("Support/Digests", ["COpenSSL", "Locks"]),
        library("Support/Log", ["Locks", "Model", "Platform"]),
        library("Support/Metrics", ["Locks"]),
        library("Support/Model", ["Bytes"]),
        .target(
            name: "Bytes", path: "Sources/Support/Bytes",
            swiftSettings: strict + [.enableExperimentalFeature("Lifetimes")]),
        library("Support/Platform", ["CPosix", "Locks"]),
        library("Support/Locks", ["CPosix"]),

        // MARK: C libraries
        .systemLibrary(
            name: "CExpat", path: "Sources/C/CExpat", pkgConfig: "expat",
            providers: [.apt(["libexpat1-dev"])]),
        .target(name: "CGzip", path: "Sources/C/CGzip", linkerSettings: [.linkedLibrary("z")]),
        .target(name: "CImages", path: "Sources/C/CImages"),
        .systemLibrary(
            name: "CISAL", path: "Sources/C/CISAL", pkgConfig: "libisal",
            providers: [.apt(["libisal-dev"])]),
        .systemLibrary(name: "CLMDB", pkgConfig: "lmdb", providers: [.apt(["liblmdb-dev"])]),
        .systemLibrary(
            name: "CNGHTTP2", path: "Sources/C/CNGHTTP2", pkgConfig: "libnghttp2",
            providers: [.apt(["libnghttp2-dev"])]),
        .systemLibrary(
            name: "COpenSSL", path: "Sources/C/COpenSSL", pkgConfig: "openssl",
            providers: [.apt(["libssl-dev"])]),
        .target(name: "CPosix", path: "Sources/C/CPosix"),
        .target(name: "CRuntime", path: "Sources/C/CRuntime"),

        // MARK: Examples
        .executableTarget(
            name: "shelf", dependencies: ["Needles"], path: "examples/shelf", exclude: ["README.md"]
        ),

        // MARK: Tests
        tests("AccessTests", ["Access", "Digests", "Model", "Sockets"]),
        tests("AdminDocumentsTests", ["AdminDocuments", "Model", "ReplicaControl"]),
        tests(
            "BackupTests",
            [
                "AdminClient", "AdminDocuments", "Backup", "BucketMessages", "Buckets", "Bytes",
                "ClusterClient", "Locks", "Log",
                "Model", "Needles", "Platform", "ReplicaControl", "TestSupport", "VolumeCopy",
                "WireMessages",
            ]),
        tests("BytesTests", ["Bytes", "TestSupport"]),
        .testTarget(
            name: "ClusterSimulationTests",
            dependencies: [
                "Allocation", "BucketMessages", "BucketStorage", "Buckets", "Bytes", "Cluster",
                "Digests", "DiskSupport", "Erasure", "Locks", "Log", "Master", "MasterClient",
                "MasterSupport", "Mirror", "Model", "Needles", "PeerCalls", "Platform",
                "ReplicaControl", "Replication", "Shards", "TestSupport", "WireMessages",
            ], path: "Tests/Simulation/Cluster", swiftSettings: strict),
        tests(
            "ClusterTests", ["Allocation", "CatalogSupport", "Cluster", "Model", "ReplicaControl"]),
        .testTarget(
            name: "ConsensusSimulationTests",
            dependencies: ["Allocation", "Locks", "Model", "Raft", "RaftSupport"],
            path: "Tests/Simulation/Masters", swiftSettings: strict),
        tests("DigestsTests", ["Digests"]),
        tests(
            "ErasureTests",
            [
                "Bytes", "DiskSupport", "Erasure", "Locks", "Log", "Model", "Needles", "Platform",
                "ReplicaControl", "Replication", "Shards", "TestSupport",
            ]),
        tests("FlagsTests", ["Flags"]),
        tests(
            "FuzzTests",
            [
                "Access", "Allocation", "Bytes", "Digests", "Erasure", "Gateway", "HTTPClient",
                "HTTPServer",
                "Locks", "Log", "Model", "Needles", "Platform", "Raft", "RaftNode", "Replication",
                "Shards", "Sockets", "TestSupport", "Volume", "WireMessages",
            ]),
        tests(
            "GatewayTests",
            [
                "BucketMessages", "BucketStorage", "Buckets", "Bytes", "Digests", "Gateway",
                "HTTPServer", "Locks", "Log", "Model", "Needles", "Platform", "ReplicaControl",
                "Replication", "Sockets", "TestSupport",
            ]),
        tests("ConsoleTests", ["Bytes", "Console", "HTTPServer"]),
        tests("HTTPClientTests", ["Bytes", "HTTPClient", "HTTPServer", "Locks", "Log", "Sockets"]),
        tests(
            "HTTPServerTests",
            ["Access", "Bytes", "HTTPServer", "Locks", "Log", "Platform", "Sockets"]),
        tests("ImagesTests", ["Bytes", "Images", "Locks", "Log", "Model", "TestSupport"]),
        tests("LMDBTests", ["LMDB", "Locks", "TestSupport"]),
        tests("LogTests", ["Locks", "Log"]),
        tests(
            "MasterTests",
            [
                "Access", "AdminDocuments", "Allocation", "BucketMessages", "Bytes",
                "CatalogSupport", "Cluster", "ClusterClient",
                "HTTPClient", "HTTPServer", "Locks", "Log", "Master", "MasterAPI", "MasterClient",
                "Model", "Pages", "PeerCalls", "Platform", "RPC", "Raft", "RaftLog", "RaftNode",
                "ReplicaControl", "Sockets", "TestSupport", "WireMessages",
            ]),
        tests("MetricsTests", ["Metrics"]),
        tests("MirrorTests", ["Mirror", "Model", "ReplicaControl"]),
        tests("ModelTests", ["Locks", "Model"]),
        tests(
            "NeedlesTests",
            [
                "Bytes", "DiskSupport", "LMDB", "Locks", "Log", "Model", "Needles", "Platform",
                "TestSupport",
            ]),
        tests("PagesTests", ["Digests", "Log", "Pages"]),
        tests("PlatformTests", ["CPosix", "Locks", "Platform", "TestSupport"]),
        tests(
            "ProcessTests",
            [
                "AdminDocuments", "Bytes", "ClusterCommands", "CommandSupport", "Flags",
                "HTTPServer", "Locks", "Log", "Model", "PeerCalls", "Platform", "Program", "RPC",
                "ReplicaControl", "Security", "Sockets", "TestSupport", "WireMessages",
            ]),
        tests(
            "RPCTests",
            [
                "Access", "Bytes", "CNGHTTP2", "Locks", "Log", "MasterClient", "Model", "PeerCalls",
                "RPC", "ReplicaControl", "Sockets", "TestSupport", "WireMessages",
            ]),
        tests("RaftLogTests", ["LMDB", "Locks", "Platform", "Raft", "RaftLog", "TestSupport"]),
        tests(
            "RaftNodeTests",
            [
                "Bytes", "Locks", "Log", "Model", "Raft", "RaftLog", "RaftNode", "Sockets",
                "TestSupport",
            ]),
        tests("RaftTests", ["Model", "Raft", "RaftSupport"]),
        tests("ReplicaControlTests", ["Model", "ReplicaControl"]),
        tests(
            "ReplicationTests",
            [
                "Bytes", "DiskSupport", "Erasure", "Locks", "Log", "Model", "Needles", "Platform",
                "ReplicaControl", "Replication", "Shards", "TestSupport",
            ]),
        tests("S3ClientTests", ["HTTPClient", "Model", "S3Client"]),
        tests("SecurityTests", ["Locks", "Security", "TestSupport"]),
        .testTarget(
            name: "SimulationTests",
            dependencies: [
                "Bytes", "DiskSupport", "Locks", "Log", "Model", "Needles", "Platform",
                "TestSupport",
            ], path: "Tests/Simulation/Engine", swiftSettings: strict),
        tests("SocketsTests", ["Bytes", "Locks", "Platform", "Sockets", "TestSupport"]),
        tests(
            "VolumeTests",
            [
                "Access", "Bytes", "ClusterClient", "Digests", "HTTPClient", "HTTPServer", "Locks",
                "Log", "MasterClient", "Model", "Needles", "PeerCalls", "Platform", "RPC",
                "ReplicaControl", "Replication", "Shards", "Sockets", "TestSupport", "Volume",
                "VolumeAPI", "VolumeCopy", "WireMessages",
            ]),
        tests(
            "WeedTests",
            [
                "Access", "AdminClient", "AdminDocuments", "BucketMessages", "Bytes",
                "ClusterClient",
                "ClusterCommands", "CommandSupport", "Flags", "Gateway", "HTTPServer", "Locks",
                "Log", "Model",
                "Pages", "Platform", "Program", "RPC", "Raft", "S3Client", "Security", "Sockets",
                "StorageCommands", "TestSupport", "Volume",
            ]),
        .testTarget(
            name: "WireMessagesTests", dependencies: ["TestSupport", "WireMessages"],
            exclude: ["make-fixtures"], swiftSettings: strict),
        .testTarget(
            name: "YearsSimulationTests",
            dependencies: [
                "Allocation", "Cluster", "Locks", "Master", "MasterSupport", "Model", "Platform",
                "ReplicaControl", "Shards", "TestSupport",
            ], path: "Tests/Simulation/Years", swiftSettings: strict),
        .target(
            name: "CatalogSupport", dependencies: ["Allocation", "Model"],
            path: "Tests/Support/CatalogSupport", swiftSettings: strict),
        .target(
            name: "DiskSupport", dependencies: ["Locks", "Model", "Needles", "Platform"],
            path: "Tests/Support/DiskSupport",
            swiftSettings: strict),
        .target(
            name: "MasterSupport",
            dependencies: ["Cluster", "ClusterClient", "Master", "Model", "ReplicaControl"],
            path: "Tests/Support/MasterSupport", swiftSettings: strict),
        .target(
            name: "RaftSupport", dependencies: ["Raft"], path: "Tests/Support/RaftSupport",
            swiftSettings: strict),
        .target(
            name: "TestSupport",
            dependencies: ["CSerialTesting", "Digests", "Locks", "Model", "Platform"],
            path: "Tests/Support/TestSupport", swiftSettings: strict),
        .target(name: "CSerialTesting", path: "Tests/Support/CSerialTesting"),
    ],
    swiftLanguageModes: [.v6]
)

// The fuzzer needs its own build of every module that an input reaches, so its program exists only
// when `tools/dev/fuzz` asks for it. The other modules keep their settings, which build faster.
if Context.environment["WEED_TARGETS"] == "Fuzz" {
    let sanitizers = "-sanitize=fuzzer,address"
    let instrumented = SwiftSetting.unsafeFlags([sanitizers, "-O", "-enable-testing"])
    let reached: Set = [
        "Access", "Allocation", "Bytes", "Digests", "Erasure", "Gateway", "HTTPClient",
        "HTTPServer", "LMDB",
        "Log", "Metrics", "Model", "Needles", "Platform", "Raft", "RaftNode", "S3Client", "Volume",
        "WireMessages",
    ]
    var dependencies: [Target.Dependency] = []
    for target in package.targets {
        if reached.contains(target.name) { target.swiftSettings?.append(instrumented) }
        if target.name == "CPosix" {
            target.cSettings = [.unsafeFlags(["-fsanitize=fuzzer-no-link,address", "-O2"])]
        }
        guard target.name == "FuzzTests" else { continue }
        dependencies = target.dependencies.filter {
            if case .byNameItem("TestSupport", _) = $0 { false } else { true }
        }
    }
    package.targets.append(
        .executableTarget(
            name: "Fuzz", dependencies: dependencies, path: "Fuzz/Driver",
            swiftSettings: language + [instrumented],
            linkerSettings: [.unsafeFlags([sanitizers, "-use-ld=lld"])]))
}

// SwiftPM builds every target even for one test. WEED_TARGETS, a list with commas, reduces the
// package to those targets and their dependencies.
if let names = Context.environment["WEED_TARGETS"] {
    var pending = names.split(separator: ",").map(String.init)
    var kept: Set<String> = []
    while let name = pending.popLast() {
        guard let target = package.targets.first(where: { $0.name == name }) else {
            fatalError("WEED_TARGETS names \(name), which is not a target of Package.swift")
        }
        guard kept.insert(name).inserted else { continue }
        for case .byNameItem(let dependency, _) in target.dependencies {
            pending.append(dependency)
        }
    }
    package.targets.removeAll { !kept.contains($0.name) }
    package.products = []
}
