import Allocation
import Model
import ReplicaControl
import TestSupport
import Testing

@testable import Cluster
@testable import Needles

/// Invariant 8 of the mirror: a first copy that fits once it is encoded completes, one whole volume at a time.
@Suite(.serialized) struct ArrivalTests {
    private static let volumes: ClosedRange<VolumeID> = 1...10
    private static let filesPerVolume = 8

    /// Runs a script on an old primary, and a standby whose disks hold its volumes only as shards.
    private func play(
        volumes: ClosedRange<VolumeID> = Self.volumes, files: Int = Self.filesPerVolume,
        catching plants: [MirrorPlant] = [],
        sourceLocation: SourceLocation = #_sourceLocation,
        _ script: @escaping @Sendable (MirrorWorld) throws -> Void
    ) {
        for plant in [MirrorPlant?.none] + plants {
            let violation = Box<Violation?>(nil)
            // The world runs tasks, and the test's own thread is inside one already.
            BackgroundThread {
                violation.value =
                    MirrorWorld(seed: 1, plant: plant, hasErasure: true).play { m in
                        try Self.prepare(m, volumes, files: files)
                        try script(m)
                    }.violation
            }.join()
            let text =
                "\(plant.map { "planted bug \($0)" } ?? "no bug"): "
                + (violation.value?.description ?? "no violation")
            if plant != nil { print(text.prefix(200)) }
            #expect(
                violation.value?.invariant == (plant == nil ? nil : 8), "\(text)",
                sourceLocation: sourceLocation)
        }
    }

    private static func prepare(_ m: MirrorWorld, _ volumes: ClosedRange<VolumeID>, files: Int)
        throws
    {
        m.padding = 96_000 / files
        for id in volumes {
            try m.perform { try await m.createVolume(on: m.a, 0) }
            for _ in 0..<files { try m.store(in: id) }
        }
        for _ in 0..<2 { try m.run(for: 100 * second) }
        m.b.replication = 2
        for machine in m.b.world.machines { machine.sizes = [880 << 10] }
        try m.run(for: 6 * second)
    }

    @Test func coldDataArrivesOnDisksThatHoldOnlyItsShards() {
        play(catching: [.ageIsLost]) { m in
            try m.setStandbyRule(encodeAfter: 190, "4+2")
            try m.follow()
            try m.awaitEncodes(of: Self.volumes, files: Self.filesPerVolume)
            try m.awaitSync()
        }
    }

    @Test func aVolumeThatIsEncodedOnThePrimaryIsEncodedWhateverItsAge() {
        play(catching: [.baseIsLost]) { m in
            for id in Self.volumes {
                let encode = JobRequest.encode(ShardRatio(data: 4, parity: 2), force: true)
                try m.a.world.expect(m.a.world.submit(encode, id), "an encode to be accepted")
                try m.wait(for: "an encode") {
                    m.a.world.leader?.scheduler.jobs.allSatisfy { $0.endedAt != nil } == true
                }
            }
            try m.setStandbyRule(encodeAfter: 86_400, "4+2")
            try m.follow()
            try m.awaitEncodes(of: Self.volumes, files: Self.filesPerVolume)
            try m.awaitSync()
        }
    }

    @Test func anElectionAndANewProcessDoNotStopTheCopy() {
        play { m in
            try m.setStandbyRule(encodeAfter: 190, "4+2")
            try m.follow()
            try m.run(for: m.world.pick(5...30) * second)
            m.b.world.elect(after: millisecond)
            try m.run(for: m.world.pick(1...10) * second)
            m.killProcesses()
            m.startProcess()
            try m.awaitEncodes(of: Self.volumes, files: Self.filesPerVolume)
            try m.awaitSync()
        }
    }

    @Test func noVolumeIsEncodedWhileItIsCopied() {
        play(volumes: 1...1, files: 80, catching: [.holdIsIgnored]) { m in
            try m.setStandbyRule(encodeAfter: 1, "4+2")
            // The other transfers arrive, and then the volume has no upload for a long time.
            m.b.nextCopyDelay = 30 * second
            try m.follow()
            try m.awaitEncodes(of: 1...1, files: 80)
        }
    }

    @Test func aBlockedStepIsNamedAndKeepsItsRoomWhileChangesPass() {
        play(catching: [.admitsEveryVolume]) { m in
            try m.setStandbyRule(encodeAfter: 190, "10+4")
            try m.follow()
            try m.run(for: 60 * second)
            if m.b.world.machines.contains(where: { $0.room(in: 0).usableBytes < 100_000 }) {
                m.fail(8, "the copy has taken the room for the encodes")
            }
            try m.wait(for: "the cause") {
                m.b.status?.findings.problems.contains {
                    $0.kind == .noRoom && $0.text.contains("cannot run: 10+4 needs 4 servers")
                } == true
            }
            let deleted = m.ledger.files[0]
            m.send(deleted, to: m.a, isDelete: true)
            let added = try m.store(in: 1)
            try m.wait(for: "the changes") {
                m.ledger.contents(of: deleted, on: m.b).allSatisfy { $0 == nil }
                    && m.ledger.contents(of: added, on: m.b).allSatisfy { $0 != nil }
            }
            try m.setStandbyRule(encodeAfter: 190, "4+2")
            try m.awaitEncodes(of: 2...Self.volumes.upperBound, files: Self.filesPerVolume)
            try m.awaitSync()
        }
    }
}

extension MirrorWorld {
    @discardableResult
    fileprivate func store(in id: VolumeID) throws -> FileID {
        guard let file = assign(in: id, on: a), let version = send(file, to: a) else {
            throw World.Unmet(description: "volume \(id) takes no file")
        }
        try wait(for: "an answer") { version.hasEnded }
        return file
    }

    fileprivate func setStandbyRule(encodeAfter seconds: UInt64, _ shards: String) throws {
        var rule = CollectionRule(name: "")
        rule.encodeAfter = .seconds(seconds)
        try rule.set(.shards, to: shards)
        RuleOperator(b.world).set(rule)
        try wait(for: "the rule") { b.world.register.catalog.rules[""] == rule }
    }

    /// Runs until the standby has encoded the volumes, each with all its files.
    fileprivate func awaitEncodes(of volumes: ClosedRange<VolumeID>, files: Int) throws {
        let deadline = world.now + 150 * second
        var waiting = Set(volumes)
        while !waiting.isEmpty {
            try run(for: 50 * millisecond)
            for id in waiting.sorted() {
                guard b.world.register.catalog[id]?.encodings.listed.isEmpty == false else {
                    continue
                }
                waiting.remove(id)
                let found = b.currentServers(of: id).compactMap { $0.volumes[id]?.info.files }.max()
                if let found, found < files {
                    fail(8, "volume \(id) is encoded with \(found) files")
                }
            }
            if world.now > deadline {
                fail(
                    8, "volumes \(waiting.sorted()) are not encoded: \(sites.compactMap(\.status))")
            }
        }
    }
}
