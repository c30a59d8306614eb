import Erasure
import Log
import Model
import Needles
import Platform
import ReplicaControl
import Locks
import Testing

@testable import DiskSupport
@testable import Shards

/// Servers with simulated disks that call each other directly, and the shards of one base.
final class Holders {
    static let name = VolumeName(collection: "two words", id: 7)
    static let geometry = ShardGeometry(pageSize: 32, blockLimit: 128)
    static let scrubPeriod: UInt64 = 10_000

    private(set) var servers: [Holder] = []
    let sample: Sample
    var seconds: UInt64 = 1_700_000_100
    var hasLeader = true
    var generator = SeededGenerator(seed: 1)

    /// Puts shard `n` of 4+2 on server `n`; server 6 stays empty.
    init() throws {
        sample = try Sample(length: 1000)
        servers = (0...6).map { Holder($0, in: self) }
        for number in 0..<6 { try sample.store(number, on: servers[number].host) }
    }

    subscript(number: Int) -> Holder { servers[number] }

    func locations(of encoding: EncodingID = 1) -> [ShardLocation] {
        servers.flatMap { server in
            server.host.shards.all.filter { $0.id.encoding == encoding }
                .map { ShardLocation(number: $0.id.number, server: server.address) }
        }
    }

    func base(on server: Int = 6) -> any BaseSource {
        self[server].host.base(sample.encoding, of: 7)
    }

    /// Returns the request to write shards to one server, from all that exist.
    func rebuild(_ numbers: [Int], to server: Int) -> ShardOperation {
        .write(
            ShardWrite(
                volume: Self.name, diskType: "", encoding: sample.encoding,
                source: .shards(locations()),
                targets: numbers.map { ShardLocation(number: $0, server: self[server].address) }))
    }
}

// Each test uses its servers from one thread.
final class Holder: ShardEnvironment, @unchecked Sendable {
    enum Condition { case up, down, hung }

    private unowned let all: Holders
    let address: PeerAddress
    var disk = SimulatedDisk()
    /// Whether ``rooms`` is kept up to date with the incoming shards.
    var measures = false
    var rooms = [ShardRoom(usableBytes: 1 << 30), ShardRoom(usableBytes: 1 << 29)]
    var condition = Condition.up
    var isDiskStalled = false
    var replica: Volume?
    private(set) var fetchesReceived = 0
    private(set) lazy var host = start()

    init(_ number: Int, in all: Holders) {
        self.all = all
        address = PeerAddress(host: "holder", port: number)
    }

    private func start() -> ShardHost {
        let host = ShardHost(
            self, geometry: Holders.geometry, scrubPeriod: Holders.scrubPeriod, logger: .silent)
        for number in rooms.indices {
            host.open(ShardDirectory(number: number, path: "/\(number)", diskType: "", disk: disk))
        }
        return host
    }

    func restart() { host = start() }

    var files: [String] { disk.state.withLock { $0.names.keys.sorted() } }
    func status(_ number: Int) -> ShardStatus? { host.shards[all.sample.format.id(of: number)] }

    func path(_ number: Int, in directory: Int? = nil) -> String {
        let name = ShardName(all.sample.format.id(of: number), collection: Holders.name.collection)
        return "/\(directory ?? Int(status(number)?.diskID ?? 0))/\(name.fileName)"
    }

    func put(_ bytes: [UInt8], at path: String) {
        disk.state.withLock { $0.names[path] = Inode(durable: bytes) }
    }

    func flip(_ number: Int, at offset: Int) {
        let path = path(number)
        disk.state.withLock { $0.names[path] }?.rot(at: offset)
    }

    func flip(_ number: Int, page: Int) {
        flip(number, at: Int(all.sample.format.offset(ofPage: page)))
    }

    @discardableResult
    func verify(_ number: Int) throws -> ShardStatus {
        try host.perform(.verify(all.sample.format.id(of: number))).shards[0]
    }

    // MARK: ShardEnvironment

    func volume(_ id: VolumeID, openedAs: OpenID) throws(StepError) -> Volume {
        guard let replica else { throw StepError(.notFound, "no replica") }
        return replica
    }

    /// Counts the whole base as one file.
    func buildReplica(
        _ extraction: ShardExtraction, from base: any BaseSource, isCancelled: () -> Bool
    ) throws(StepError) -> UInt64 {
        guard (try? base.bytes(all.sample.base.indices)) == all.sample.base else { return 1 }
        if isCancelled() { throw StepError(.failed, "stopped") }
        return 0
    }

    func fetch(_ fetches: [ShardFetch], isPatient: Bool) -> [Result<[UInt8], StepError>] {
        if isPatient, fetches.contains(where: { all[$0.server.port].condition == .hung }) {
            all.seconds += 10
        }
        return fetches.map { fetch in
            all[fetch.server.port].fetchesReceived += 1
            return Result { () throws(StepError) in try reach(fetch.server).read(fetch.read) }
        }
    }

    func locate(_ encoding: EncodingID, of volume: VolumeID) throws(StepError) -> [ShardLocation] {
        guard all.hasLeader else { throw StepError(.unreachable, "no leader") }
        return all.locations(of: encoding).filter { all[$0.server.port].condition != .down }
    }

    func send(_ upload: ShardUpload, to server: PeerAddress) throws(StepError) -> any ShardSink {
        try reach(server).receive(upload)
    }

    private func reach(_ server: PeerAddress) throws(StepError) -> ShardHost {
        guard all[server.port].condition == .up else { throw StepError(.unreachable, "no answer") }
        return all[server.port].host
    }

    func room(in directory: Int) -> ShardRoom { rooms[directory] }

    func measure(_ directory: Int) -> Bool { measures }
    func isStalled(_ directory: Int) -> Bool { isDiskStalled }
    func isLocal(_ server: PeerAddress) -> Bool { server == address }
    func statusChanged() {}
    var now: Duration { .seconds(all.seconds) }
    var wallClock: UInt64 { all.seconds * 1_000_000_000 }
    func random() -> UInt64 { all.generator.next() }
}

/// Expects a ``StepError`` of a kind, whose text includes `words`.
func expectError<R>(
    _ kind: StepError.Kind, _ words: String, at place: SourceLocation = #_sourceLocation,
    _ body: () throws -> R
) {
    let error = #expect(throws: StepError.self, sourceLocation: place) { _ = try body() }
    guard let error else { return }
    #expect(
        error.kind == kind && error.description.contains(words), "\(error)", sourceLocation: place)
}
