import Access
import Bytes
import Model
import Platform
import ReplicaControl
import Sockets
import Testing

@testable import Master

@Suite(.timeLimit(.minutes(2))) struct AssignPathTests {
    /// Returns the state of a leader with two data centers, each with two servers of four volumes.
    private func leader() async throws -> MasterShared {
        let core = try await makeCore(volumeSizeLimitMB: 30_000)
        for number in 0..<4 {
            let server = server(number, in: "dc\(number / 2)")
            try await core.report(server.report, from: server)
        }
        var shared = MasterShared(topology: core.topology, picks: SeededGenerator(seed: 7))
        _ = shared.beginTerm(1, core.consensus.state, core.configuration, isSuccessor: false)
        shared.topology = core.topology
        return shared
    }

    private func server(_ number: Int, in center: String) -> FakeServer {
        let server = FakeServer("s\(number):1", dataCenter: center, rack: "r\(number)")
        for id in 1...4 { server.add(VolumeInfo(id: VolumeID(number * 4 + id))) }
        return server
    }

    @Test func onlyALayoutThatIsStillUsedGrowsAheadOfDemand() async throws {
        var shared = try await leader()
        let start = ContinuousClock.now
        #expect(assign(&shared, PlacementConstraint()) != 0)
        for id in shared.topology.layouts[0].writables.dropFirst() {
            shared.topology.layouts[0].removeWritable(id)
        }
        for seconds in [0, 31, 62] {
            #expect(shared.layoutsToGrow(now: start + .seconds(seconds)).isEmpty)
        }
        #expect(assign(&shared, PlacementConstraint()) != 0)
        #expect(shared.layoutsToGrow(now: start + .seconds(63)).isEmpty)
        #expect(shared.layoutsToGrow(now: start + .seconds(93)).count == 1)
    }

    private func assign(
        _ shared: inout MasterShared, _ place: PlacementConstraint, time: UInt64 = 1
    ) -> VolumeID {
        let request = AssignRequest(layout: RequestedLayout(LayoutKey()), constraint: place)
        guard case .assigned(let given) = shared.assign(request, key: 1, time: time) else {
            return 0
        }
        return given.fid.volume
    }

    @Test func interleavedPlacesKeepRunsAndFillVolumesEvenly() async throws {
        var shared = try await leader()
        let places: [(PlacementConstraint, ClosedRange<VolumeID>)] = [
            (.init(dataCenter: "dc0"), 1...8), (.init(rack: "r2"), 9...12),
            (.init(node: "s3:1"), 13...16), (.init(), 1...16),
        ]
        var counts: [VolumeID: Int] = [:]
        for time in 0..<UInt64(400) {
            let first = places.map { assign(&shared, $0.0, time: time) }
            for _ in 0..<3 {
                let next = places.map { assign(&shared, $0.0, time: time) }
                try #require(next == first)
            }
            for (volume, place) in zip(first, places) {
                try #require(place.1.contains(volume))
                counts[volume, default: 0] += 1
            }
        }
        for (_, volumes) in places.dropLast() {
            let own = volumes.map { counts[$0] ?? 0 }.sorted()
            #expect(own[0] * 5 > own[own.count - 1] * 4, "\(own)")
        }
    }

    @Test func placesOnTheSameServerShareRunsOfLimitedLength() async throws {
        var shared = try await leader()
        let places: [PlacementConstraint] = [.init(rack: "r0"), .init(node: "s0:1")]
        let picked = (0..<2560).map { assign(&shared, places[$0 % 2]) }
        #expect(picked.batches(of: 128).allSatisfy { Set($0).count == 1 })
        #expect(Set(picked) == [1, 2, 3, 4])
    }

    @Test func aRunEndsWhenItsServerLeavesThePlace() async throws {
        var shared = try await leader()
        let place = PlacementConstraint(dataCenter: "dc0")
        let first = Int(assign(&shared, place) - 1) / 4
        let moved = server(first, in: "dc1")
        shared.topology.report(moved.report, from: moved)
        let second = (Int(assign(&shared, place)) + 3) / 4 - 1
        #expect(second == 1 - first)
        shared.topology.disconnect("id-s\(second):1")
        let none = assign(&shared, place)
        #expect(none == 0)
    }

    @Test func theNumberOfRunsIsLimited() async throws {
        var layout = try await leader().topology.layouts[0]
        let places = (0..<200).map { PlacementConstraint(rack: "\($0)") }
        for place in places { _ = layout.beginRun(at: 0, on: place, time: 1) }
        #expect(places.compactMap { layout.continueRun(on: $0, time: 1) }.count == Layout.runLimit)
    }

    @Test func fileIDsAreWrittenAsTheirDescription() {
        let seed = UInt64.random(in: 0 ... .max)
        var random = SeededGenerator(seed: seed)
        func number() -> UInt64 { random.next() >> UInt64.random(in: 0...64, using: &random) }
        for _ in 0..<2000 {
            let fid = FileID(
                volume: VolumeID(truncatingIfNeeded: number()), key: max(1, number()),
                cookie: UInt32(truncatingIfNeeded: number()))
            var buffer = ByteBuffer()
            buffer.write(fid)
            #expect(String(buffer: buffer) == fid.description, "seed \(seed)")
        }
    }

    @Test(arguments: [false, true])
    func aBareAssignRespondsAsOneWithParameters(disablesHTTP: Bool) async throws {
        let seed = UInt64.random(in: 0 ... .max)
        var random = SeededGenerator(seed: seed)
        let access = AccessControl()
        let masters = try await Masters {
            $0.access = access
            $0.disableHTTP = disablesHTTP
        }
        let server = server(0, in: "dc0")
        try await masters.cores[0].report(server.report, from: server)
        for _ in 0..<40 {
            let networks = ["127.0.0.0/8", "192.0.2.0/24"].filter { _ in Bool.random(using: &random)
            }
            var policy = AccessPolicy(whiteList: networks.compactMap { IPNetwork($0) })
            if Bool.random(using: &random) {
                policy.writeTokens = TokenKeys(key: "secret", lifetime: 10)
            }
            access.replace(with: policy)
            let method = ["GET", "POST", "HEAD"][Int.random(in: 0...2, using: &random)]
            let port = masters.ports[Int.random(in: 0...1, using: &random)]
            var seen: [[String: String]] = []
            for path in ["/dir/assign", "/dir/assign?count=1"] {
                let response = try await http(port, method, path)
                var facts = response.headers
                for name in ["date", "authorization", "x-amz-request-id", "content-length"] {
                    facts[name]?.removeAll()
                }
                facts["status"] = "\(response.status)"
                facts["body"] = response.body.replacing(/[1-4],[0-9a-f]{10,}/, with: "")
                seen.append(facts)
            }
            #expect(seen[0] == seen[1], "seed \(seed)")
        }
        await masters.end()
    }
}
