import Log
import Model
import Synchronization
import Testing
import Wire
import WireMessages

@testable import Master

/// Volumes of one id that may be two volumes.
@Suite struct ComparedCopiesTests {
    private let start = ContinuousClock.now

    @Test(
        arguments: [
            ("a1 a1", "001"), ("a1 a2", "010"), ("a1 b1", "100"), ("a1 a1 a1", "002"),
            ("a1 a2 a1", "011"), ("a1 b1 a2", "110"), ("a1 b1 c1", "200"), ("a1 a1 a2 a2", nil),
            ("a1 a1 b1 b1", nil),
        ] as [(String, String?)])
    func placesHaveARule(_ places: String, _ rule: String?) {
        let found = places.split(separator: " ").map {
            (dataCenter: String($0.prefix(1)), rack: String($0.suffix(1)))
        }
        #expect(ReplicaPlacement(of: found)?.description == rule)
    }

    /// The replication of volume 3 wherever a list for tools names it.
    private func listed(_ topology: Topology) -> [UInt32] {
        let centers = topology.listing(VolumeFilter(.init())).topologyInfo.dataCenterInfos
        return centers.flatMap(\.rackInfos).flatMap(\.dataNodeInfos)
            .flatMap { $0.diskInfos.values.flatMap(\.volumeInfos) }.map(\.replicaPlacement)
    }

    /// What a master said.
    private final class Lines: Sendable {
        private let lines = Mutex<[String]>([])
        var all: [String] { lines.withLock { $0 } }
        func add(_ line: String) { lines.withLock { $0.append(line) } }
    }

    private func core(_ lines: Lines, _ servers: [FakeServer]) async throws -> MasterCore {
        var configuration = MasterConfiguration(directory: "/nowhere")
        configuration.unknownVolumeIDs = 0...0
        let core = MasterCore(
            configuration: configuration, consensus: MemoryConsensus(MemoryCluster(), 1),
            logger: Logger(level: .warning) { lines.add($0) })
        core.start()
        for server in servers {
            server.add(VolumeInfo(id: 3, size: 100, fileCount: 9))
            _ = try await core.report(server.report, from: server)
        }
        return core
    }

    private func peers(_ count: @escaping @Sendable (DoubtfulCopy) -> Int?) -> PeerSource {
        var peers = PeerSource.none
        peers.countLoneFiles = { copy throws(PeerError) in
            guard let count = count(copy) else { throw PeerError(.unreachable, "gone") }
            return count
        }
        return peers
    }

    @Test func equalNumbersAreNoProof() async throws {
        let lines = Lines()
        let core = try await core(lines, [FakeServer("a:1"), FakeServer("b:1")])
        // Nothing is to be deleted for whoever counts copies.
        #expect(listed(core.topology) == [1, 1])
        let different = peers { $0.server.http == "a:1" ? 4 : nil }
        await core.reviewCopies(different, now: start + .seconds(30))
        #expect(lines.all.isEmpty)
        await core.reviewCopies(different, now: start + .seconds(50))
        let told = lines.all.joined()
        #expect(told.contains("volume 3 has conflicting replicas"))
        #expect(told.contains("a:1 (4), b:1 (unknown); do not delete any replica"))
        // Not said again at once.
        await core.reviewCopies(different, now: start + .seconds(60))
        #expect(lines.all.joined() == told)
        #expect(listed(core.topology) == [1, 1])
        await core.reviewCopies(peers { _ in 0 }, now: start + .seconds(4000))
        #expect(lines.all.last?.contains("weed volume delete -node=a:1 3") == true)
        #expect(listed(core.topology) == [0, 0])
        // Another server has not been compared.
        let third = FakeServer("c:1")
        third.add(VolumeInfo(id: 3, size: 100, fileCount: 9))
        _ = try await core.report(third.report, from: third)
        #expect(listed(core.topology) == [2, 2, 2])
    }

    @Test func noRuleForTheirPlacesMeansNoList() async throws {
        let servers = ["a", "a", "b", "b"].enumerated().map { FakeServer("s\($0):1", rack: $1) }
        let core = try await core(Lines(), servers)
        #expect(listed(core.topology).isEmpty)
    }

    @Test func anOldCopyWithFilesOfItsOwnIsKept() async throws {
        var tests = try OldCopyTests()
        tests.bringBackTwo()
        let lines = Lines()
        let core = try await core(lines, [])
        core.shared.withLock { $0.topology = tests.topology }
        await core.reviewCopies(
            peers {
                $0
                    == DoubtfulCopy(
                        volume: 3, collection: "", server: PeerAddress(host: "b", port: 1),
                        others: [PeerAddress(host: "a", port: 1), PeerAddress(host: "c", port: 1)])
                    ? 2 : 0
            },
            now: start + .seconds(400))
        let told = lines.all.joined()
        #expect(told.contains("b:1 has a stale replica of volume 3"))
        #expect(told.contains("keep it, because 2 of its files exist nowhere else"))
        #expect(!told.contains("delete"))
    }

    /// What look-ups leave out is as good as lost if it is nowhere else.
    @Test(arguments: [0, 70])
    func aStrangerWithFilesOfItsOwnIsFound(_ lone: Int) async throws {
        let core = try await core(Lines(), [])
        let (old, other) = (FakeServer("a:1"), FakeServer("b:1"))
        old.add(VolumeInfo(id: 3, fileCount: 9))
        other.add(VolumeInfo(id: 3, fileCount: 70))
        let start = start
        core.shared.withLock { shared in
            shared.topology.accept(9)
            shared.topology.report(old.report, from: old, now: start)
            shared.topology.report(other.report, from: other, now: start + .seconds(60))
        }
        #expect(core.topology.places(of: 3).map(\.url) == ["a:1"])
        await core.reviewCopies(
            peers { $0.server.http == "b:1" ? lone : 0 }, now: start + .seconds(100))
        let shown = lone > 0 ? ["a:1", "b:1"] : ["a:1"]
        #expect(core.topology.places(of: 3).map(\.url) == shown)
        core.topology.checkInvariants()
    }
}
