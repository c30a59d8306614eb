import Model
import Needles
import RPC
import Testing
import WireMessages

@testable import Volume

@Suite("Batches of deletes")
struct BatchDeleteRPCTests {
    @Test("a batch of deletes is a change like others: no hint undoes it")
    func hintLog() async throws {
        try await VolumeRPCTests.run { remote in
            let hintLog = remote.fixture.service.copies.hintLog
            let id = try FileID("3,01637037d6")
            func delete() async throws -> Int32? {
                try await remote.call {
                    try await $0.unary(Pb.batchDelete, .with { $0.fileIds = ["\(id)"] })
                }.results.first?.status
            }
            #expect(try await remote.fixture.post("/\(id)", [1]).status == 201)
            guard case .started(let slot) = hintLog.begin(id, start: { _ in }) else {
                return #expect(Bool(false), "nothing was under way")
            }
            #expect(try await delete() == 503)
            hintLog.end(id, slot)
            let mending = try #require(hintLog.beginReplay(Hint(id)))
            #expect(try await delete() == 503)
            hintLog.endReplay(Hint(id), mending, isEqual: true)
            #expect(try await delete() == 202)
        }
    }

    @Test("a batch of deletes changes nothing while a holder is missing, as other deletes")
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
            service.copies.holders.doubt(3)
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
            $0.mendSeconds = 3600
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
                #expect(services[index].copies.hintLog.hintCount == 0)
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

    @Test("a batch that skips cookies deletes a manifest without its chunks", arguments: [0, 1])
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
                #expect(try cluster.stored(index, "3,01637037d6") != nil)
                #expect(try cluster.stored(index, "3,02637037d6") == nil)
            }
        }
    }
}
