import Model
import Platform
import TestSupport
import Testing
import WireMessages

@testable import Master
@testable import RPC

@Suite struct RepeatedListTests {
    private struct Stream {
        var reader = HeartbeatReader()
        var topology = Topology(volumeSizeLimit: 1 << 20, acceptedVolumeID: 10_000)
        let link = ServerLink(FakeServer("a:1"))

        var server: ServerNode? { topology.server(id: "a:1") }
        var replicas: [ReportedReplica]? {
            server?.volumes.values.sorted { $0.info.id < $1.info.id }
        }

        /// Returns the number of entries that were decoded.
        mutating func deliver(_ message: MasterPb_Heartbeat, remembers: Bool = true) throws -> Int {
            let decoded = try reader.decode(
                EncodedMessage(bytes: message.serializedBytes(), limit: nil),
                revision: remembers ? topology.listRevision(of: "a:1") : nil)
            let heartbeat = reader.read(decoded)
            try topology.take(try #require(heartbeat), from: link)
            return decoded.volumes.count
        }

        mutating func mark(_ id: VolumeID) {
            topology.withServer(server?.key ?? 0) {
                $0.withReplica(of: id) { $0.info.readOnlyReason = "marked" }
            }
        }
    }

    private let list = MasterPb_Heartbeat.with {
        $0.ip = "a"
        $0.port = 1
        $0.maxVolumeCounts = ["": 1000]
        $0.volumes = (VolumeID(1)...60).map { id in
            .with {
                $0.id = id
                $0.collection = String(repeating: "c", count: 100)
            }
        }
    }

    @Test func onlyChangedEntriesAreDecodedInAnyOrder() throws {
        var stream = Stream()
        var message = list
        #expect(try stream.deliver(message) == 60)
        #expect(try stream.deliver(.with { $0.hasNoEcShards_p = true }) == 0)
        message.volumes.reverse()
        #expect(try stream.deliver(message) == 0)
        message.volumes[3].size = 9
        #expect(try stream.deliver(message) == 1)
        #expect(try stream.deliver(list) == 1)
    }

    @Test func theTopologyEqualsThatOfWholeLists() throws {
        var random = SeededGenerator(seed: Seed("repeated lists").value)
        var short = Stream()
        var whole = Stream()
        _ = (try short.deliver(list), try whole.deliver(list, remembers: false))
        for _ in 0..<200 {
            var message = list
            for _ in 0..<Int.random(in: 0...2, using: &random) {
                let index = Int.random(in: 0..<3, using: &random)
                switch Int.random(in: 0..<8, using: &random) {
                case 0: message.volumes.remove(at: index)
                case 1: message.volumes[index] = message.volumes[index + 1]
                case 2: message.volumes[index].id += 100
                case 3: message.openingVolumes = [500]
                case 4:
                    short.mark(7)
                    whole.mark(7)
                case 5:
                    let delta = MasterPb_Heartbeat.with {
                        $0.deletedVolumes = [.with { $0.id = 8 }]
                    }
                    _ = (try short.deliver(delta), try whole.deliver(delta, remembers: false))
                default: message.volumes[index].size += 1
                }
            }
            _ = (try short.deliver(message), try whole.deliver(message, remembers: false))
            try #require(short.replicas == whole.replicas)
            #expect(short.server?.duplicateVolumes == whole.server?.duplicateVolumes)
            #expect(short.server?.absences == whole.server?.absences)
        }
    }
}
