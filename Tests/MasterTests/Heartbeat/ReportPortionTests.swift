import Allocation
import Cluster
import Model
import ReplicaControl
import Locks
import TestSupport
import Testing

@testable import Master

/// A long heartbeat is taken in parts.
@Suite struct ReportPortionTests {
    private let servers = ["a:1", "b:1", "c:1"].map { FakeServer($0) }

    private func take(
        _ heartbeat: Heartbeat, of server: FakeServer, _ topology: inout Topology
    ) throws {
        try topology.take(heartbeat, from: ServerLink(server))
        topology.checkInvariants()
    }

    /// What there is to be seen of a topology, whatever order it came in.
    private func sight(_ topology: Topology) -> [String] {
        var lines = topology.volumes.values.map { entry in
            "\(entry.id) on \(entry.lookup) in \(topology.layouts[entry.layout].key), "
                + "\(entry.reason.map { "\($0)" } ?? "writable"), \(topology.places(entry))"
        }
        lines += topology.servers.values.map { server in
            let volumes = server.volumes.values.sorted { $0.info.id < $1.info.id }
            return
                "\(server.url): \(volumes), twice \(server.duplicateVolumes.sorted { $0.key < $1.key }), "
                + "free \(server.free("")), absent \(server.absences.sorted { $0.key < $1.key })"
        }
        lines.append("\(topology.replicaCount) replicas")
        return lines.sorted()
    }

    private func change(_ random: inout Seed) throws {
        for server in servers {
            server.state.withLock { $0.volumes = $0.volumes.filter { _ in random.next() % 8 > 0 } }
        }
        for _ in 0..<12 {
            let info = VolumeInfo(
                id: VolumeID(random.next() % 20 + 1), collection: random.next() % 9 == 0 ? "c" : "",
                replication: try ReplicaPlacement(parsing: random.next() % 3 == 0 ? "000" : "001"),
                size: random.next() % 4 * 1000, fileCount: random.next() % 3,
                modifiedAtSecond: Int64(random.next() % 3 * 1000))
            for server in servers where random.next() % 2 == 0 { server.add(info) }
        }
    }

    @Test func portionsMakeNoDifference() async throws {
        var random = Seed("reports in portions")
        for _ in 0..<12 {
            await Task.yield()
            var whole = Topology(volumeSizeLimit: 1 << 20, acceptedVolumeID: 18)
            var parts = whole
            for _ in 0..<12 {
                try change(&random)
                let server = servers[Int(random.next() % 3)]
                var heartbeat = Heartbeat(server.report)
                // one directory has it, and another one too
                if let double = heartbeat.volumes?.randomElement(using: &random) {
                    heartbeat.volumes?.append(double)
                    if let last = heartbeat.volumes?.indices.last {
                        heartbeat.volumes?[last].diskID += 1
                    }
                }
                if random.next() % 4 == 0 { heartbeat.absences = [19: .opening, 20: .failed] }
                let isNew = random.next() % 3 > 0
                if isNew {
                    whole.disconnect(server.id)
                    parts.disconnect(server.id)
                } else if parts.serverKey(server.id) != nil, random.next() % 2 == 0 {
                    // what came since, without the whole
                    heartbeat.added = heartbeat.volumes ?? []
                    heartbeat.volumes = nil
                }
                let isFirst = parts.serverKey(server.id) == nil
                for part in heartbeat.parts(of: 3, after: parts.server(id: server.id)) {
                    #expect(part.added.count + part.changed.count <= 3)
                    let before = parts.replicaCount
                    try take(part, of: server, &parts)
                    #expect(abs(parts.replicaCount - before) <= 3)
                    let node = try #require(parts.server(at: server.url))
                    for id in heartbeat.volumes?.map(\.id) ?? []
                    where isFirst && node.volumes[id] == nil {
                        #expect(node.absence(of: id) == .opening)
                    }
                }
                try take(heartbeat, of: server, &whole)
                try #require(sight(parts) == sight(whole))
            }
        }
    }

    @Test func aSmallServerIsTakenAtOnce() {
        servers[0].add(VolumeInfo(id: 1))
        #expect(Array(Heartbeat(servers[0].report).parts(after: nil)).count == 1)
    }
}
