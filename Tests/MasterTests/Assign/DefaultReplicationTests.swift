import Allocation
import Model
import ReplicaControl
import Testing

@testable import Cluster
@testable import Master

@Suite(.timeLimit(.minutes(2))) struct DefaultReplicationTests {
    /// A cluster in which the first server has all volumes, each with one copy.
    private struct Layout {
        var hosts = ["a", "b", "c"]
        var networks: [String?] = ["1", "2", "3"]
        var hostIDs = ["", "", ""]
        var racks = ["r", "r", "r"]
        var centers = ["d", "d", "d"]
        var slots = [["": 5], ["": 5], ["": 5]]
        var sizes: [UInt64] = [1000, 1000]
        var format = StateFormat.numbered
        var flags = ReplicationFlags()
        var changes: [CatalogChange] = []
        var isWarmingUp = false

        /// The verdict in words, with the suggestion if the operator is asked.
        func verdict() throws -> String {
            var topology = Topology(volumeSizeLimit: 1 << 30, acceptedVolumeID: 100)
            topology.catalog.enable(authority: 1)
            topology.catalog.raiseFormat(to: format)
            topology.replicationFlags = flags
            for change in changes { topology.catalog.apply(change) }
            for (index, host) in hosts.enumerated() {
                let server = FakeServer(
                    "\(host):\(index + 1)", dataCenter: centers[index], rack: racks[index],
                    slots: slots[index])
                for (id, size) in zip(VolumeID(1)..., index == 0 ? sizes : []) {
                    var info = VolumeInfo(id: id)
                    info.size = size
                    server.add(info)
                }
                var heartbeat = Heartbeat(server.report)
                heartbeat.server.networkID = networks[index]
                heartbeat.server.hostID = hostIDs[index]
                try topology.take(heartbeat, from: ServerLink(server))
            }
            topology.adopt()
            var conditions = Conditions(now: .zero, wallSeconds: 1)
            conditions.isWarmingUp = isWarmingUp
            let policy = ReplicationPolicy(topology)
            return switch policy.verdict(conditions) {
            case .settled: "settled on \(topology.defaultReplication)"
            case .store(let choice): "store \(choice.setting)"
            case .take(let choice): "take \(choice.setting)"
            case .ask(let reason): "suggest \(policy.suggestion): \(reason)"
            case .postponed: "postponed"
            }
        }
    }

    private func verdict(_ change: (inout Layout) -> Void) throws -> String {
        var layout = Layout()
        change(&layout)
        return try layout.verdict()
    }

    @Test func allAddressesOfAHostAreOneMachine() throws {
        #expect(try verdict { _ in } == "take 002")
        #expect(try verdict { $0.networks = ["", "", ""] } == "take 002")
        #expect(try verdict { $0.networks = ["1", "1", "3"] } == "settled on 000")
        #expect(try verdict { $0.hosts = ["a", "b", "b"] } == "settled on 000")
        #expect(try verdict { $0.hosts = ["127.0.0.1", "127.0.0.2", "c"] } == "settled on 000")
        #expect(try verdict { $0.hostIDs = ["x", "x", ""] } == "settled on 000")
        let named = try verdict {
            $0.hosts = ["a", "a", "a"]
            $0.networks = ["1", "1", "1"]
            $0.hostIDs = ["x", "y", "z"]
        }
        #expect(named == "take 002")
    }

    @Test func whatIsCostlyOrImpossibleIsLeftToTheOperator() throws {
        let tooFew = "002 needs 3 machines in each rack"
        #expect(try verdict { $0.sizes = [128 << 20, 128 << 20] } == "take 002")
        #expect(
            try verdict { $0.sizes = [128 << 20, 129 << 20] }
                == "suggest 002: the cluster holds more than 256 MiB")
        #expect(try verdict { $0.racks = ["r", "s", "t"] } == "suggest 020: \(tooFew)")
        #expect(try verdict { $0.racks = ["r", "r", "t"] } == "suggest 011: \(tooFew)")
        #expect(try verdict { $0.centers = ["d", "d", "e"] } == "suggest 101: \(tooFew)")
        #expect(try verdict { $0.slots[2] = ["ssd": 5] } == "suggest 002: \(tooFew)")
        #expect(
            try verdict { $0.slots[2] = ["": 2] }
                == "suggest 002: fewer than 3 machines have room for all volumes")
        #expect(try verdict { $0.isWarmingUp = true }.hasSuffix("still reconnecting"))
        #expect(try verdict { $0.flags.areComplete = false }.hasSuffix("from all masters"))
    }

    @Test func everyChoiceIsObeyed() throws {
        let two = ReplicaPlacement(stored: 1)
        let stored = CatalogChange.replaceChoice(nil, with: .init(.single, coversExisting: false))
        var rule = CollectionRule(name: "*")
        rule.replication = .single
        #expect(try verdict { $0.flags.given = .single } == "store 000")
        #expect(try verdict { $0.flags.ofFollowers = .single } == "store 000")
        #expect(try verdict { $0.flags.implied = two } == "settled on 001")
        #expect(try verdict { $0.changes = [stored] } == "settled on 000")
        let byRule = try verdict { $0.changes = [.replaceRule(.init(name: "*"), with: rule)] }
        #expect(byRule == "settled on 000")
        let overStored = try [\ReplicationFlags.given, \.ofFollowers, \.implied].map { flag in
            try verdict {
                $0.changes = [stored]
                $0.flags[keyPath: flag] = two
            }
        }
        #expect(overStored == ["store 001", "settled on 000", "settled on 000"])
    }

    @Test func anUpgradeIsAwaited() throws {
        #expect(try verdict { $0.format = .positional } == "postponed")
        #expect(try verdict { $0.networks[1] = nil } == "postponed")
        let given = try verdict {
            $0.format = .positional
            $0.flags.given = ReplicaPlacement(stored: 1)
        }
        #expect(given == "settled on 001")
    }

    @Test func aVolumeKeepsOneCopyUntilItTakesAnUploadThatReliesOnTheDefault() async throws {
        let core = try await makeCore()
        await settled { core.topology.catalog.storesChoices }
        let server = FakeServer("a:1")
        try await core.report(server.report, from: server)
        var named = try assignRequest()
        named.volumes = 1
        let id = try await core.assign(named).fid.volume
        #expect(core.newestCatalog[id]?.keepsOneCopy == true)
        #expect(try await core.assign(AssignRequest(layout: RequestedLayout())).fid.volume == id)
        await settled { core.newestCatalog[id]?.keepsOneCopy == false }
    }
}
