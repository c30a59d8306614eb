// swift-tools-version: 6.2
import PackageDescription

/// The sources are those of the main package, by links.
let language: [SwiftSetting] = [
    .enableUpcomingFeature("ExistentialAny"), .enableUpcomingFeature("InternalImportsByDefault"),
    .enableUpcomingFeature("MemberImportVisibility"),
]

/// Coverage for the fuzzer and checks of every access.
let checked =
    language + [
        .unsafeFlags([
            "-sanitize=fuzzer,address", "-O", "-enable-testing",
        ])
    ]

/// A module that others import and no input reaches: quick to build.
func unreached(_ name: String, _ dependencies: [Target.Dependency]) -> Target {
    .target(name: name, dependencies: dependencies, swiftSettings: language)
}

func library(
    _ name: String, _ dependencies: [Target.Dependency], exclude: [String] = [],
    more settings: [SwiftSetting] = []
) -> Target {
    .target(
        name: name, dependencies: dependencies, exclude: exclude, swiftSettings: checked + settings)
}

let package = Package(
    name: "Fuzz",
    targets: [
        .systemLibrary(name: "CExpat", pkgConfig: "expat"),
        .systemLibrary(name: "CISAL", pkgConfig: "libisal"),
        .systemLibrary(name: "CLMDB", pkgConfig: "lmdb"),
        .systemLibrary(name: "COpenSSL", pkgConfig: "openssl"),
        .systemLibrary(name: "CNGHTTP2", pkgConfig: "libnghttp2"),
        .target(
            name: "CPosix",
            cSettings: [.unsafeFlags(["-fsanitize=fuzzer-no-link,address", "-O2"])]),
        .target(name: "CGzip", linkerSettings: [.linkedLibrary("z")]),
        .target(name: "CImages"),
        library("Bytes", [], more: [.enableExperimentalFeature("Lifetimes")]),
        library("Erasure", ["CISAL", "Locks", "Model", "Platform"]),
        library("LMDB", ["CLMDB", "CPosix", "Locks"]),
        library("Platform", ["CPosix", "Locks"]),
        library("Digests", ["COpenSSL", "Locks"]),
        library("Log", ["Locks", "Platform"]),
        unreached("Locks", ["CPosix"]),
        unreached("BucketMessages", ["Bytes", "Digests", "Model"]),
        unreached(
            "BucketStorage",
            [
                "BucketMessages", "Bytes", "Digests", "LMDB", "Locks", "Model", "Needles",
                "Platform", "ReplicaControl", "Replication",
            ]),
        library("Metrics", ["Locks"]),
        unreached("Flags", ["Model"]),
        library("Model", []),
        unreached("Sockets", ["Bytes", "COpenSSL", "CPosix", "Locks", "Platform"]),
        library(
            "HTTPServer", ["Bytes", "Locks", "Log", "Metrics", "Model", "Platform", "Sockets"]),
        library("Access", ["Digests", "Locks", "Platform", "Sockets"]),
        library("HTTPClient", ["Bytes", "HTTPServer", "Model", "Sockets"]),
        unreached("ReplicaControl", ["Model"]),
        library("WireMessages", [], exclude: ["Protos"]),
        unreached(
            "RPC",
            ["Access", "Bytes", "CNGHTTP2", "Locks", "Log", "Model", "Sockets", "WireMessages"]),
        library("Raft", ["Model"]),
        unreached("RaftLog", ["LMDB", "Locks", "Model", "Platform", "Raft"]),
        library(
            "RaftNode",
            ["Bytes", "Locks", "Log", "Model", "Platform", "Raft", "RaftLog", "Sockets"]),
        library(
            "Needles", ["Bytes", "CGzip", "LMDB", "Locks", "Log", "Metrics", "Model", "Platform"]),
        unreached(
            "Shards",
            [
                "Bytes", "Erasure", "Locks", "Log", "Model", "Needles", "Platform",
                "ReplicaControl", "Replication",
            ]),
        unreached(
            "Replication", ["Locks", "Model", "Needles", "ReplicaControl"]),
        library("Allocation", ["Model", "ReplicaControl"]),
        unreached(
            "PeerCalls", ["Locks", "Model", "RPC", "ReplicaControl", "Sockets", "WireMessages"]),
        unreached("Images", ["Bytes", "CImages", "Locks", "Log", "Metrics", "Model", "Platform"]),
        unreached("Pages", ["Digests", "Locks", "Log", "Model"]),
        library(
            "Volume",
            [
                "Access", "BucketMessages", "BucketStorage", "Bytes", "CGzip", "Digests", "Erasure",
                "HTTPClient", "HTTPServer", "Images", "Locks", "Log", "Metrics", "Model", "Needles",
                "Pages", "PeerCalls", "Platform", "RPC", "ReplicaControl", "Replication", "Shards",
                "Sockets", "WireMessages",
            ]),
        unreached("Buckets", ["BucketMessages", "Bytes", "Digests", "Locks", "Model"]),
        unreached(
            "ClusterClient",
            [
                "Access", "BucketMessages", "Bytes", "HTTPClient", "HTTPServer", "Locks", "Log",
                "Model", "PeerCalls",
                "Platform", "RPC", "ReplicaControl", "Sockets", "WireMessages",
            ]),
        library(
            "S3Client",
            [
                "Bytes", "CExpat", "Digests", "HTTPClient", "HTTPServer", "Locks", "Model",
                "Platform", "Sockets",
            ]),
        library(
            "Gateway",
            [
                "Access", "BucketMessages", "Buckets", "Bytes", "CISAL", "ClusterClient", "Digests",
                "Flags",
                "HTTPClient", "HTTPServer", "Images", "Locks", "Log", "Metrics", "Model",
                "Platform", "S3Client",
                "Sockets",
            ]),
        .executableTarget(
            name: "Fuzz",
            dependencies: [
                "Access", "Allocation", "Bytes", "Digests", "Erasure", "Gateway", "HTTPClient",
                "HTTPServer",
                "Locks", "Log", "Model", "Needles", "Platform", "Raft", "RaftNode", "Shards",
                "Sockets", "Volume", "WireMessages",
            ],
            swiftSettings: checked,
            linkerSettings: [.unsafeFlags(["-sanitize=fuzzer,address", "-use-ld=lld"])]),
    ],
    swiftLanguageModes: [.v6]
)
