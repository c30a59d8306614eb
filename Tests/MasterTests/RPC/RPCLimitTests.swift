import Model
import PeerCalls
import RPC
import Synchronization
import Testing
import ReplicaControl
import WireMessages

@testable import Master

extension RPCTests {
    @Test func oversizedMessagesAreRefusedAndOthersGoOn() async throws {
        let server = FakeServer("127.0.0.1:8081")
        server.add(VolumeInfo(id: 3))
        try await withMaster([server]) { core, channels, address in
            _ = try await connected(server, channels, address) { _ in
                let volume = MasterPb_VolumeInformationMessage.with {
                    $0.id = 9
                    $0.collection = String(
                        repeating: "x", count: RPCSettings.heartbeatBytes + 1)
                }
                var message = full(FakeServer("127.0.0.1:8082"))
                message.volumes = [volume]
                let sent = message
                do {
                    try await channels.stream(address) { client in
                        try await client.bidirectional(
                            MasterPb_Seaweed.sendHeartbeat,
                            requests: { try await $0.write(sent) },
                            responses: { for try await _ in $0 {} })
                    }
                    Issue.record("a message above the limit was taken")
                } catch let error as PeerError {
                    #expect("\(error)".contains("limit of \(RPCSettings.heartbeatBytes) bytes"))
                }
                #expect(core.topology.servers.count == 1)
                let given = try await call(channels, address) { client in
                    try await client.unary(MasterPb_Seaweed.assign, .init())
                }
                #expect(given.fid.hasPrefix("3,"))
            }
            try await settled(core) { $0.servers.isEmpty }
        }
    }

    @Test func reportsOfManyEmptyEntriesAreRefused() async throws {
        try await withMaster { core, channels, address in
            // a field that nobody knows, of three bytes each
            let field = [0xc0, 0x3e, 0x00] as [UInt8]
            let count = 2 * Topology.serverVolumeLimit + 4097
            let report = MasterPb_Heartbeat.with {
                $0.unknownFields = Array(repeatElement(field, count: count).joined())
            }
            let error = await #expect(throws: PeerError.self) {
                try await channels.stream(address) { client in
                    try await client.bidirectional(
                        MasterPb_Seaweed.sendHeartbeat,
                        requests: { try await $0.write(report) },
                        responses: { for try await _ in $0 {} })
                }
            }
            #expect(error?.description.contains("volumes per server") == true)
            #expect(core.topology.servers.isEmpty)
        }
    }

    @Test func volumesBeyondThoseOfOneServerAreRefusedInPartsToo() async throws {
        // Without a leader, which would go on adopting them while other tests run.
        var topology = Topology(volumeSizeLimit: 1 << 20, acceptedVolumeID: .max)
        let server = FakeServer("s:1")
        let link = ServerLink(connection: 1, peer: server)
        let half = VolumeID(Topology.serverVolumeLimit / 2)
        func part(_ ids: Range<VolumeID>) -> Heartbeat {
            var heartbeat = Heartbeat(server: ServerIdentity(id: "s:1", url: "s:1"))
            heartbeat.added = ids.map { VolumeInfo(id: $0, readOnlyReason: "full") }
            return heartbeat
        }
        // those it has may come again
        for first in [1, half + 1, 1] {
            for start in stride(from: first, to: first + half, by: 512) {
                try topology.take(part(start..<start + 512), from: link)
                // nothing here waits, and others have limits of time
                await Task.yield()
            }
        }
        #expect(throws: HeartbeatRefusal.self) {
            try topology.take(part(2 * half..<2 * half + 2), from: link)
        }
        #expect(topology.replicaCount == Topology.serverVolumeLimit)
    }

    @Test(arguments: ["a\nb", "a\0b", "\u{7f}"])
    func namesThatCannotBePrintedAreRefused(_ name: String) async throws {
        let core = try await makeCore()
        let link = ServerLink(connection: 1, peer: FakeServer("s:1"))
        for change in [
            { $0.id = name }, { $0.rack = name }, { $0.dataCenter = name }, { $0.publicURL = name },
        ] as [(inout ServerIdentity) -> Void] {
            var heartbeat = Heartbeat(server: ServerIdentity(id: "s:1", url: "s:1"))
            change(&heartbeat.server)
            await #expect(throws: HeartbeatRefusal.self) {
                try await core.take(heartbeat, from: link)
            }
        }
        #expect(core.topology.servers.isEmpty)
    }

    @Test func tooManyStreamsAreRefused() async throws {
        try await withMaster { core, channels, address in
            for _ in 0..<StreamCounter.limit { _ = core.streams.open() }
            await #expect(throws: PeerError.self) {
                try await channels.stream(address) { client in
                    try await client.bidirectional(
                        MasterPb_Seaweed.keepConnected, requests: { try await $0.write(.init()) },
                        responses: { for try await _ in $0 {} })
                }
            }
            #expect(core.streams.count == StreamCounter.limit)
        }
    }

    @Test func everyMasterTellsItsClusterAndLeader() async throws {
        try await withMaster { core, channels, address in
            let response = try await call(channels, address) { client in
                try await client.unary(MasterPb_Seaweed.getMasterConfiguration, .init())
            }
            #expect(response.leader == "127.0.0.1:9333.\(address.grpcPort)")
            #expect(response.masters == [response.leader] && response.topologyID == "a-topology")
            #expect(response.volumeSizeLimitMB == 1 && response.defaultReplication.isEmpty)
        }
    }
}
