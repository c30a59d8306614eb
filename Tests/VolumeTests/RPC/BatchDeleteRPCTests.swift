import Locks
import Model
import Needles
import RPC
import ReplicaControl
import Testing
import WireMessages

@testable import Replication
@testable import Volume
@testable import VolumeAPI

@Suite("Batches of deletes", .timeLimit(.minutes(2)))
struct BatchDeleteRPCTests {
    @Test("a batch of deletes is a change like others: it waits for the replay of a hint")
    func hintLog() async throws {
        try await CopiesFixture.run(2) { cluster in
            try await cluster.makeVolume(3, on: [0, 1])
            let id = try FileID("3,01637037d6")
            #expect(try await cluster[0].post("/\(id)", [1]).status == 201)
            let service = try #require(cluster.servers.map(\.service).min { $0.url < $1.url })
            let hintLog = service.compatibility.hintLog
            let volume = try #require(service.store.volume(3))
            let slot = try #require(hintLog.beginReplay(Hint(id)))
            async let results = Self.delete(["\(id)"], on: service)
            try await cluster.until {
                service.replicas.replica(volume)?.state.withLock { $0.admitted } == 1
            }
            #expect(try volume.isLive(id.key))
            hintLog.endReplay(Hint(id), slot, isEqual: true)
            #expect(try await results.map(\.status) == [202])
        }
    }

    @Test("members that all get a batch delete each file once, and take a record from each other")
    func epochs() async throws {
        try await CopiesFixture.withCatalog(2) { cluster in
            try await cluster.activate([0, 1], 1)
            let ids = (16..<32).map { "3,\(String($0, radix: 16))637037d6" }
            for id in ids { #expect(try await cluster[0].post("/\(id)", [1]).status == 201) }
            let stored = try #require(try cluster.stored(0, ids[0]))
            let blob = try cluster.volume(0).rawRecord(at: 8, size: stored.recordSize)
            let services = cluster.servers.map(\.service)
            async let first = Self.delete(ids, on: services[0])
            async let second = Self.delete(ids, on: services[1])
            for statuses in try await zip(first, second).map({ Set([$0.status, $1.status]) }) {
                #expect(statuses.subtracting([304]) == [202])
            }
            for id in ids { #expect(try (cluster.stored(0, id) ?? cluster.stored(1, id)) == nil) }
            _ = try await VolumeRPCService(service: services[1]).writeNeedleBlob(
                request: .with {
                    $0.volumeID = 3
                    $0.needleID = 16
                    $0.needleBlob = blob
                },
                context: ServerContext(address: "", port: 0))
            for index in [0, 1] {
                #expect(try cluster.stored(index, ids[0]) == stored)
                #expect(try cluster.status(index).phase == .active)
                #expect(try !cluster.status(index).hasUnreplicatedChanges)
            }
        }
    }

    @Test("a batch of deletes changes nothing while a replica is missing, as other deletes")
    func batchWithTooFew() async throws {
        try await CopiesFixture.run(2) { cluster in
            try await cluster.makeVolume(3, on: [0, 1])
            let service = cluster[0].service
            cluster.master.set(3, [service.url])
            let stored = try await cluster[0].post("/3,01637037d6?type=replicate", [1])
            #expect(stored.status == 201)
            func delete() async throws -> VolumeServerPb_DeleteResult? {
                try await VolumeRPCService(service: service).batchDelete(
                    request: .with { $0.fileIds = ["3,01637037d6"] },
                    context: ServerContext(address: "", port: 0)
                ).results.first
            }
            let refused = try #require(try await delete())
            #expect(refused.status == 500)
            #expect(refused.error.contains("locations [1] is less than volume 3 replication"))
            // what filers look for to ask again
            #expect(refused.error.contains("try again"))
            #expect(try cluster.stored(0, "3,01637037d6") != nil)
            cluster.master.set(3, [0, 1].map { cluster[$0].service.url })
            service.locationCache.invalidate(3)
            #expect(try await delete()?.status == 202)
            #expect(try cluster.stored(0, "3,01637037d6") == nil)
        }
    }

    private static func delete(
        _ ids: [String], on service: VolumeService, skipsCookie: Bool = true
    ) async throws -> [VolumeServerPb_DeleteResult] {
        try await VolumeRPCService(service: service).batchDelete(
            request: .with {
                $0.fileIds = ids
                $0.skipCookieCheck = skipsCookie
            }, context: ServerContext(address: "", port: 0)
        ).results
    }

    @Test("a batch sent to one replica reaches all", arguments: [0, 1], [false, true])
    func replicated(through index: Int, skipsCookie: Bool) async throws {
        try await CopiesFixture.run(2) { cluster in
            try await cluster.makeVolume(3, on: [0, 1])
            let id = "3,01637037d6"
            #expect(try await cluster[0].post("/\(id)", [1]).status == 201)
            let asked = [skipsCookie ? "3,0100000000" : id]
            let first = try await Self.delete(
                asked, on: cluster[index].service, skipsCookie: skipsCookie)
            #expect(first.map(\.status) == [202])
            #expect(try cluster.stored(0, id) == nil)
            #expect(try cluster.stored(1, id) == nil)
            let second = try await Self.delete(
                asked, on: cluster[1 - index].service, skipsCookie: skipsCookie)
            #expect(second.map(\.status) == [304])
            #expect(second.map(\.error) == [""])
        }
    }

    @Test("a batch sent to all replicas at once, as filers do, fails nowhere and leaves no hints")
    func filer() async throws {
        try await CopiesFixture.run(3) {
            $0.hintReplaySeconds = 3600
        } _: { cluster in
            try await cluster.makeVolume(3, on: [0, 1, 2], replication: 2)
            let ids = (16..<48).map { "3,\(String($0, radix: 16))637037d6" }
            for id in ids { #expect(try await cluster[0].post("/\(id)", [1]).status == 201) }
            let services = cluster.servers.map(\.service)
            try await withThrowingTaskGroup(of: [VolumeServerPb_DeleteResult].self) { group in
                for service in services {
                    group.addTask { try await Self.delete(ids, on: service) }
                }
                for try await results in group {
                    #expect(results.filter { ![202, 304].contains($0.status) }.isEmpty)
                }
            }
            for index in 0..<3 {
                #expect(services[index].compatibility.hintLog.hintCount == 0)
                for id in ids { #expect(try cluster.stored(index, id) == nil) }
            }
        }
    }

    @Test("a batch is not acknowledged while a replica that the master still names is down")
    func replicaDown() async throws {
        try await CopiesFixture.run(2) { cluster in
            try await cluster.makeVolume(3, on: [0, 1])
            let id = "3,01637037d6"
            #expect(try await cluster[0].post("/\(id)", [1]).status == 201)
            await cluster.stop(1)
            let result = try #require(try await Self.delete([id], on: cluster[0].service).first)
            #expect(result.status == 500 && result.error.contains("try again"))
            try await cluster.restart(1)
            #expect(await cluster.settled())
            #expect(try cluster.stored(0, id) == cluster.stored(1, id))
        }
    }

    @Test("a batch that skips cookies deletes a manifest with its chunks", arguments: [0, 1])
    func manifest(through index: Int) async throws {
        try await CopiesFixture.run(2) { cluster in
            try await cluster.makeVolume(3, on: [0, 1])
            let manifest = #"{"size":1,"chunks":[{"fid":"3,01637037d6","offset":0,"size":1}]}"#
            #expect(try await cluster[0].post("/3,01637037d6", [1]).status == 201)
            #expect(
                try await cluster[0].post("/3,02637037d6?cm=true", Array(manifest.utf8)).status
                    == 201)
            let results = try await Self.delete(["3,02637037d6"], on: cluster[index].service)
            #expect(results.map(\.status) == [202])
            for index in [0, 1] {
                #expect(try cluster.stored(index, "3,01637037d6") == nil)
                #expect(try cluster.stored(index, "3,02637037d6") == nil)
            }
        }
    }
}
