import BucketMessages
import Buckets
import Model

/// The random requests of S3 clients to one cluster.
final class BucketTraffic: @unchecked Sendable {
    // Only the world's thread uses it.
    var names: [[UInt8]]
    var gateways: [SimulatedGateway] = []
    private(set) var running = 0
    private unowned let world: World

    init(_ world: World, names: [[UInt8]]) {
        self.world = world
        self.names = names
    }

    func client(_ bucket: BucketName) -> GatewayClient {
        GatewayClient(gateways[world.pick(0...2)], bucket)
    }

    func launch(_ work: @escaping @Sendable () async throws -> Void) {
        running += 1
        world.timeline.spawn {
            try? await work()
            self.running -= 1
        }
    }

    /// Sends a few requests for one name at about the same time.
    func sendRequests() {
        guard running < 16 else { return }
        let isPassing = world.chance(15)
        let bucket = BucketRun.buckets[isPassing ? 1 : 0]
        let name = names[isPassing ? 0 : world.pick(0...names.count - 1)]
        for _ in 0..<(world.chance(30) ? 3 : 1) {
            let client = client(bucket)
            // Every server fails these chunks, which therefore have to go under other ids.
            client.request.losesWrite = { [world] key in
                key % 31 == 0 ? world.pick(0...30) * millisecond : nil
            }
            launch { [self] in
                switch world.pick(1...(isPassing ? 32 : 20)) {
                case 1...3: try await client.put(name)
                case 4...6: try await client.put(name, if: self.client(bucket).get(name))
                case 7: try await client.put(name, if: 0)
                case 8: try await client.delete(name, if: self.client(bucket).get(name))
                case 9...10:
                    try await client.copy(name, from: world.chance(50) ? name : names[0])
                case 11...12: try await upload(name, in: bucket)
                case 13...15: try await client.get(name)
                case 16...18: try await client.list()
                case 20 where !isPassing:
                    let other = names[world.pick(0...names.count - 1)]
                    try await client.deleteAll([(name, nil), (other, world.chance(30) ? 0 : nil)])
                case 19...23: try await client.delete(name)
                case 24...27: try await BucketLife(client.bucket).delete()
                default: try await BucketLife(client.bucket).create()
                }
            }
        }
    }

    private func upload(_ name: [UInt8], in bucket: BucketName) async throws {
        let id = try await MultipartUpload.begin(
            BucketObject(name, in: client(bucket).bucket), metadata: ObjectMetadata()
        ).id
        let parts = (0..<world.pick(1...2)).map { _ in client(bucket).newBytes() }
        @Sendable func put(_ index: Int) async throws {
            _ = try await client(bucket).upload(id, of: name).put(
                part: index + 1, MemorySource(parts[index]))
        }
        for index in parts.indices { try? await put(index) }
        if world.chance(30) { launch { try await put(0) } }
        if world.chance(30) {
            launch { try await self.client(bucket).upload(id, of: name).abort() }
        }
        for _ in 0..<world.pick(1...2) {
            launch { try await self.client(bucket).complete(id, of: name, parts: parts) }
        }
    }
}
