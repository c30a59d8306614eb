import Bytes
import Log
import Model
import Needles
import Platform
import ReplicaControl
import Shards
import Locks
import TestSupport
import Testing

@testable import DiskSupport

/// Four holders of the fixture's shards on simulated disks; shard n is on holder n % 4.
final class HolderCluster: Sendable {
    typealias Content = [String: [UInt8]]

    static let name = VolumeName(collection: "cold", id: 1)
    static let addresses = (0..<4).map { PeerAddress(host: "holder", port: $0) }

    struct State {
        var disks: [SimulatedDisk] = []
        /// The holders that are running.
        var hosts: [Int: UnconvertedHost] = [:]
        /// The holders that the leader names, if not the running ones.
        var named: [Int]?
        var hasLeader = true
        var now = Duration.zero
        var store: VolumeStore?
    }

    let state = Mutex(State())
    private let directory: TemporaryDirectory

    /// Starts the holders, after `change` has edited the files of each.
    init(_ change: (Int, inout Content) -> Void = { _, _ in }) throws {
        directory = try TemporaryDirectory(inMemory: true)
        for holder in 0..<4 {
            var files = UnconvertedShardFixture.files(shards: stride(from: holder, to: 14, by: 4))
            if holder != 0 { files["cold_1.ecj"] = nil }
            change(holder, &files)
            let disk = SimulatedDisk()
            for (name, bytes) in files { try disk.replaceFile("/d/\(name)", in: "/d", with: bytes) }
            state.withLock { $0.disks.append(disk) }
            start(holder)
        }
    }

    deinit { state.withLock { $0.store }?.close() }

    func start(_ holder: Int) {
        let host = UnconvertedHost(Environment(cluster: self, holder: holder), logger: .silent)
        host.open([UnconvertedDirectory(number: 0, path: "/d", disk: disk(holder))])
        state.withLock { $0.hosts[holder] = host }
    }

    func stop(_ holder: Int) { state.withLock { $0.hosts[holder] = nil } }
    func disk(_ holder: Int) -> SimulatedDisk { state.withLock { $0.disks[holder] } }

    func host(_ holder: Int) throws(StepError) -> UnconvertedHost {
        guard let host = state.withLock({ $0.hosts[holder] }) else {
            throw StepError(.unreachable, "holder \(holder) is down")
        }
        return host
    }

    func read(_ key: NeedleKey, on holder: Int) throws -> String? {
        let volume = try #require(try host(holder).volume(1))
        return try volume.read(key, cookie: UnconvertedShardFixture.cookie).map(HolderCluster.text)
    }

    static func text(_ needle: StoredNeedle) throws -> String {
        String(decoding: try needle.body.read(at: 0, count: 100).readableBytesView, as: UTF8.self)
    }

    func delete(_ key: NeedleKey, on holder: Int) throws {
        let volume = try #require(try host(holder).volume(1))
        try volume.delete(volume.prepareDelete(key))
    }

    var locations: [ShardLocation] {
        (0..<4).flatMap { holder in
            let bits = (try? host(holder))?.entries.first?.numbers ?? 0
            return (0..<14).filter { bits >> $0 & 1 == 1 }.map {
                ShardLocation(number: $0, server: HolderCluster.addresses[holder])
            }
        }
    }

    /// Freezes all shards, and returns the operation that converts them.
    func freeze(force: Bool = false) throws -> ShardOperation {
        for holder in 0..<4 { _ = try host(holder).perform(.freeze(HolderCluster.name, as: 7)) }
        return .extract(
            ShardExtraction(
                volume: HolderCluster.name, diskType: "",
                encoding: Encoding(id: 7, kind: .seaweedFS, ratio: .standard, startedAt: 1),
                sources: locations, acceptsLoss: force))
    }

    /// Reads a file from the replica that a conversion has built.
    func converted(_ key: NeedleKey) throws -> StoredNeedle? {
        let volume = state.withLock { $0.store }?.volume(1)
        return try #require(volume).read(key, cookie: UnconvertedShardFixture.cookie)
    }

    private struct Environment: UnconvertedEnvironment {
        unowned let cluster: HolderCluster
        let holder: Int

        func isLocal(_ server: PeerAddress) -> Bool { server.port == holder }
        func isStalled(_ directory: Int) -> Bool { false }
        func hasReplica(of id: VolumeID) -> Bool { false }
        func unconvertedLocations(of id: VolumeID) -> [ShardLocation] { cluster.locations }
        func statusChanged() {}
        var now: Duration { cluster.state.withLock { $0.now } }
        var wallClock: UInt64 { 4_000_000_000_000_000_000 }
        var clockCorrections: [TrustedTime.Correction] { [] }
        func random() -> UInt64 { .random(in: 1 ... .max) }

        func servers(of id: VolumeID) throws(StepError) -> [PeerAddress] {
            guard cluster.state.withLock({ $0.hasLeader }) else {
                throw StepError(.unreachable, "no leader")
            }
            return cluster.state.withLock { $0.named ?? $0.hosts.keys.sorted() }
                .map { HolderCluster.addresses[$0] }
        }

        func send(_ calls: [UnconvertedCall], isPatient: Bool) -> [Result<
            UnconvertedReply, StepError
        >] {
            calls.map { call in
                Result { () throws(StepError) in
                    try cluster.host(call.server.port).answer(call.request)
                }
            }
        }

        func buildReplica(
            _ name: VolumeName, diskType: String, bytes: UInt64,
            _ fill: (inout DataFileWriter) throws -> Void
        ) throws {
            let store =
                try cluster.state.withLock { $0.store }
                ?? VolumeStore(directory: cluster.directory.path)
            cluster.state.withLock { $0.store = store }
            _ = try store.build(name, diskType: diskType, bytes: bytes, fill)
        }
    }
}
