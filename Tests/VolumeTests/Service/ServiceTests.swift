import Foundation
import Model
import Needles
import Platform
import Sockets
import Locks
import Testing
import ReplicaControl

@testable import Volume
@testable import VolumeAPI

@Suite struct ServiceTests {
    @Test func fixedPaths() async throws {
        try await ServiceFixture.run { server async throws in
            #expect(try await server.send("GET", "/healthz").status == 200)
            #expect(try await server.send("HEAD", "/readyz").status == 200)
            #expect(try await server.send("GET", "/favicon.ico")["content-type"] == "image/svg+xml")
            let page = try await server.send("GET", "/ui/index.html")
            #expect(page["content-type"] == "text/html; charset=utf-8")
            #expect(page.text.contains(#"scope="row">3</th>"#))
            for path in ["/", "/38", "/nothing", "/3,12", "/3/01637037d6/a/b"] {
                let response = try await server.send("GET", path)
                #expect(response.status == 400, "\(path)")
                #expect(
                    path == "/" ? response.text.contains("/status") : response.body.isEmpty,
                    "\(path)")
            }
            let moved = try await server.send("GET", "/3//01637037d6?dl=1")
            #expect(moved.status == 307)
            #expect(moved["location"] == "/3/01637037d6?dl=1")
        }
    }

    @Test func status() async throws {
        try await ServiceFixture.run(ttl: TimeToLive(minutes: 180)) { server async throws in
            _ = try await server.post("/3,01637037d6", [1, 2, 3])
            let response = try await server.send("GET", "/status")
            let json = try JSONSerialization.jsonObject(with: Data(response.body)) as? [String: Any]
            #expect(json?.keys.sorted() == ["DiskStatuses", "Scrub", "Version", "Volumes"])
            let volume = try #require((json?["Volumes"] as? [[String: Any]])?.first)
            #expect(volume["Id"] as? Int == 3)
            #expect(volume["FileCount"] as? Int == 1)
            #expect(volume["Ttl"] as? [String: Int] == ["Count": 3, "Unit": 2])
            #expect(volume["Version"] as? Int == 3)
            #expect(volume["ReadOnly"] as? Bool == false)
            #expect(volume.count == 16)
            let disk = try #require((json?["DiskStatuses"] as? [[String: Any]])?.first)
            #expect(disk["dir"] as? String == server.directory)
            #expect(disk.count == 6)
        }
    }

    @Test func crossOrigin() async throws {
        try await ServiceFixture.run { server async throws in
            let options = try await server.send(
                "OPTIONS", "/3,01637037d6", [("Origin", "http://a")])
            #expect(options.status == 200)
            #expect(options["access-control-allow-methods"] == "PUT, POST, GET, DELETE, OPTIONS")
            #expect(options["access-control-allow-headers"] == "*")
            #expect(options["access-control-allow-origin"] == "*")
            #expect(options["access-control-allow-credentials"] == "true")
            let plain = try await server.send("DELETE", "/3,01637037d6")
            #expect(plain["access-control-allow-origin"] == nil)
        }
    }

    @Test func publicPortOnlyReads() async throws {
        try await ServiceFixture.run({ $0.publicPort = 0 }) { server async throws in
            _ = try await server.post("/3,01637037d6", [65])
            let port = Int(server.service.publicURL.split(separator: ":").last ?? "") ?? 0
            #expect(port != server.service.port)
            for (method, status) in [("GET", 200), ("POST", 405), ("PUT", 405), ("DELETE", 405)] {
                let connection = try await TestConnection(port: port)
                let head = "\(method) /3,01637037d6 HTTP/1.1\r\nHost: x\r\nConnection: close\r\n"
                try await connection.send(Array("\(head)Content-Length: 0\r\n\r\n".utf8))
                #expect(try await connection.response().status == status, "\(method)")
            }
            #expect(try await server.send("GET", "/3,01637037d6").status == 200)
        }
    }

    @Test func reportsAtStartOnChangeAndAtTheEnd() async throws {
        let master = RecordingMaster()
        let id = Mutex("")
        try await ServiceFixture.run({ $0.rack = "r1" }, master: master) { server async throws in
            let report = await master.report { $0.volumes.map(\.id) == [3] }
            #expect(report?.url == server.service.url)
            #expect(report?.grpcPort == server.service.port + 10_000)
            #expect(report?.rack == "r1")
            #expect(report?.maxVolumes.values.reduce(0, +) == 8)
            id.withLock { $0 = report?.id ?? "" }
            try await VolumePeer(service: server.service).allocateVolume(AllocateVolume(id: 4))
            #expect(await master.report { $0.volumes.map(\.id) == [3, 4] } != nil)
            try await VolumePeer(service: server.service).deleteVolume(3)
            #expect(await master.report { $0.volumes.map(\.id) == [4] } != nil)
        }
        #expect(master.gone == [id.withLock { $0 }])
    }

    @Test("One directory that cannot be used is named, and the others serve")
    func badDirectory() async throws {
        let master = RecordingMaster()
        try await ServiceFixture.run(
            {
                let bad = $0.store.directories[0].path + "/file"
                _ = FileManager.default.createFile(atPath: bad, contents: nil)
                $0.store.directories.insert(.init(path: bad, maxVolumes: 8), at: 0)
            }, master: master
        ) { server async throws in
            let bad = server.directory + "/file"
            #expect(try await server.post("/3,01637037d6", [1, 2]).status == 201)
            #expect(server.files.contains(HintFile.name))
            let report = await master.report { $0.volumes.map(\.id) == [3] }
            #expect(report?.condition.problems.texts.keys.sorted() == [bad])
            #expect(report?.maxVolumes == ["": 8])
            let status = try await server.send("GET", "/status").text
            #expect(status.contains(#""problem":"not used, and its volumes are not served: "#))
        }
    }

    @Test("When the disk is nearly full only writes are refused, and the master hears of it")
    func lowSpace() async throws {
        let disk = TightDisk()
        let master = RecordingMaster()
        try await ServiceFixture.run(
            {
                $0.store.disk = disk
                $0.store.freeSpaceFloor = .bytes(10 << 20)
            }, master: master
        ) { server async throws in
            #expect(try await server.post("/3,01637037d6", [1, 2]).status == 201)
            disk.setFree(9 << 20)
            let low = await master.report { $0.volumes.first?.readOnlyReason != nil }
            let reason = "disk of \(server.directory) has 9 MiB free, below freeSpaceFloor=10MiB: "
            #expect(low?.volumes.first?.readOnlyReason?.hasPrefix(reason) == true)
            #expect(low?.volumes.first?.readOnlyCanDelete == true)
            #expect(low?.condition.problems.texts[server.directory]?.hasPrefix(reason) == true)
            let refused = try await server.send(
                "PUT", "/3,02637037d6", [("Content-Length", "100000000")])
            #expect(refused.status == 500)
            #expect(
                refused.text.contains(
                    "failed to write to local disk: volume 3 is read only: \(reason)"))
            #expect(refused.text.contains("writes resume when 11 MiB are free"))
            #expect(try await server.send("GET", "/3,01637037d6").status == 200)
            #expect(try await server.send("DELETE", "/3,01637037d6").status == 202)
            disk.setFree(12 << 20)
            #expect(await master.report { $0.volumes.first?.readOnlyReason == nil } != nil)
            #expect(try await server.post("/3,02637037d6", [1, 2]).status == 201)
        }
    }

    @Test("While it drains a server answers 503 to health checks, and everything else as before")
    func drain() async throws {
        try await ServiceFixture.run { server async throws in
            server.service.drain()
            #expect(try await server.send("GET", "/healthz").status == 503)
            #expect(try await server.send("HEAD", "/readyz").status == 503)
            #expect(try await server.post("/3,01637037d6", [65]).status == 201)
            #expect(try await server.send("GET", "/3,01637037d6").text == "A")
            #expect(try await server.send("GET", "/status").status == 200)
        }
    }

    @Test("A volume whose time is over takes up room until it is deleted")
    func expiredVolume() async throws {
        try await ServiceFixture.run(ttl: TimeToLive(parsing: "1m")) { server async throws in
            #expect(try await server.post("/3,01637037d6", [65]).status == 201)
            let before = server.service.makeReport()
            #expect(before.volumes.map(\.id) == [3] && before.maxVolumes == ["": 8])
            let after = server.service.makeReport(now: TrustedTime(seconds: WallClock.seconds + 61))
            #expect(after.volumes.isEmpty && after.maxVolumes == ["": 7])
            #expect(after.directorySlots == [DirectorySlots(diskType: "", maxVolumes: 7)])
        }
    }

    @Test("A key that no master gave out does not hide the largest that one may have")
    func foreignKey() async throws {
        let master = RecordingMaster()
        try await ServiceFixture.run(master: master) { server async throws in
            #expect(try await server.post("/3,77637037d6", [65]).status == 201)
            try #require(server.service.store.volume(3)).checkpoint()
            #expect(try await server.post("/3,ffffffffffffffff637037d6", [65]).status == 201)
            server.service.reportSoon()
            let before = await master.report { $0.volumes.first?.fileCount == 2 }
            #expect(before?.volumes.first?.maxKey == 0x77)
            try #require(server.service.store.volume(3)).checkpoint()
            #expect(try await server.post("/3,78637037d6", [65]).status == 201)
            #expect(server.service.makeReport().volumes.first?.maxKey == 0x78)
        }
    }

    @Test("The id of zeros is refused")
    func zeroID() async throws {
        try await ServiceFixture.run { server async throws in
            let refused = try await server.post("/3,0000000000", [])
            #expect(refused.status == 400)
            #expect(refused.text.contains("key 0 with cookie 0 cannot be stored"))
            #expect(try await server.post("/3,0100000000", []).status == 201)
        }
    }

    @Test func peerDoesWhatAMasterAsks() async throws {
        try await ServiceFixture.run { server async throws in
            let peer = VolumePeer(service: server.service)
            await #expect(throws: PeerError.self) {
                try await peer.allocateVolume(AllocateVolume(id: 3))
            }
            try await peer.allocateVolume(AllocateVolume(id: 5, collection: "pics"))
            for path in ["/3,01637037d6", "/3,02637037d6"] {
                _ = try await server.post(path, [UInt8](repeating: 9, count: 10_000))
            }
            #expect(try await peer.vacuumCheck(3) == 0)
            _ = try await server.send("DELETE", "/3,01637037d6")
            #expect(try await peer.vacuumCheck(3) > 0.4)
            try await peer.vacuumCompact(3)
            let result = try await peer.vacuumCommit(3)
            #expect(!result.isReadOnly)
            #expect(result.size < 11_000)
            #expect(try await server.send("GET", "/3,02637037d6").body.count == 10_000)
            try await peer.vacuumCleanup(3)
            try await peer.deleteCollection("pics")
            do throws(PeerError) {
                _ = try await peer.vacuumCheck(5)
                Issue.record("volume 5 is still there")
            } catch {
                #expect(error.kind == .notFound)
                #expect(error.description == "volume 5 not found")
            }
        }
    }

    @Test func aStepOfTheClockPostponesTheExpiryOfEarlierWrites() {
        let volume = VolumeInfo(
            id: 1, ttl: TimeToLive(minutes: 3), size: 100, modifiedAtSecond: 1_000_000)
        let corrections = [TrustedTime.Correction(end: 2_000_000, seconds: 500_000)]
        #expect(
            volume.expiry?.isOver(TrustedTime(seconds: 1_500_180, corrections: corrections))
                == false)
        #expect(
            volume.expiry?.isOver(TrustedTime(seconds: 1_500_181, corrections: corrections)) == true
        )
    }

    @Test func expiryCountsFromTheLastWrite() {
        func volume(ttl minutes: UInt64, size: UInt64 = 100) -> VolumeInfo {
            VolumeInfo(
                id: 1, ttl: TimeToLive(minutes: minutes), size: size, modifiedAtSecond: 1_000_000)
        }
        #expect(volume(ttl: 3).expiry?.isOver(TrustedTime(seconds: 1_000_180)) == false)
        #expect(volume(ttl: 3).expiry?.isOver(TrustedTime(seconds: 1_000_181)) == true)
        #expect(volume(ttl: 3).expiry?.isDeletable(TrustedTime(seconds: 1_000_198)) == false)
        #expect(volume(ttl: 3).expiry?.isDeletable(TrustedTime(seconds: 1_000_199)) == true)
        // Ten minutes at most: a day would give 144.
        #expect(volume(ttl: 1440).expiry?.isDeletable(TrustedTime(seconds: 1_087_000)) == false)
        #expect(volume(ttl: 1440).expiry?.isDeletable(TrustedTime(seconds: 1_087_001)) == true)
        #expect(volume(ttl: 3, size: 8).expiry == nil)
        #expect(volume(ttl: 0).expiry == nil)
    }
}

@Suite struct TargetTests {
    private func target(_ path: String) -> Target { Target(path: Array(path.utf8).span) }
    private let id = FileID(volume: 3, key: 1, cookie: 0x6370_37d6)

    @Test(arguments: [
        "/3,01637037d6", "/3,1637037D6", "/003,01637037d6.jpg", "/3%2C01637037d6",
        "/3,01637037d6.tar.gz",
    ])
    func commaForm(_ path: String) {
        // Only the last dot begins an extension.
        guard path.hasSuffix(".tar.gz") else {
            #expect(target(path) == .file(id, name: nil, isCommaForm: true))
            return
        }
        #expect(target(path) == .bad(.key("01637037d6.tar")))
    }

    @Test func slashForms() {
        #expect(target("/3/01637037d6") == .file(id, name: nil, isCommaForm: false))
        #expect(target("/3/01637037d6.png") == .file(id, name: nil, isCommaForm: false))
        #expect(target("/3/01637037d6/n.png") == .file(id, name: 14..<19, isCommaForm: false))
        let delta = FileID(volume: 3, key: 11, cookie: 0x6370_37d6)
        #expect(target("/3,01637037d6_10") == .file(delta, name: nil, isCommaForm: true))
    }

    @Test(arguments: ["", "/", "//", "/3", "/a/b/c/d", "3,01637037d6"])
    func others(_ path: String) {
        if case .file = target(path) { Issue.record("\(path) was taken for a file") }
    }
}

@Suite struct MemoryBudgetTests {
    @Test func waitersGetWhatIsGivenBackInOrder() async throws {
        let budget = MemoryBudget(bytes: 100)
        let loop = Loops.shared.next()
        let (stream, seen) = AsyncStream.makeStream(of: Int.self)
        budget.reserve(80, on: loop) { #expect($0) }
        for index in 0..<3 {
            budget.reserve(40, on: loop) { granted in if granted { seen.yield(index) } }
        }
        #expect(budget.used == 80)
        budget.release(80)
        var order = stream.makeAsyncIterator()
        #expect(await order.next() == 0)
        #expect(await order.next() == 1)
        #expect(budget.used == 80)
        budget.release(40)
        #expect(await order.next() == 2)
        budget.release(40)
        budget.release(40)
        #expect(budget.used == 0)
    }

    @Test func aWaiterThatGivesUpLetsSmallerOnesStart() async {
        let budget = MemoryBudget(bytes: 100)
        let loop = Loops.shared.next()
        #expect(budget.take(80))
        let isGranted = await withCheckedContinuation { continuation in
            loop.execute {
                budget.reserve(50, on: loop, within: .milliseconds(1)) { #expect(!$0) }
                budget.reserve(10, on: loop) { continuation.resume(returning: $0) }
            }
        }
        #expect(isGranted && budget.used == 90)
    }

    @Test func moreThanEverythingCountsAsEverything() {
        let budget = MemoryBudget(bytes: 100)
        let loop = Loops.shared.next()
        budget.reserve(1000, on: loop) { #expect($0) }
        #expect(budget.used == 100)
        budget.release(1000)
        #expect(budget.used == 0)
    }
}
