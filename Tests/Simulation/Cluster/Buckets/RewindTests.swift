import BucketMessages
import Buckets
import Locks
import Model
import Platform
import Testing

@testable import DiskSupport
@testable import Needles

private let name = Array("object".utf8)
private let other = Array("other".utf8)
/// The volumes of a script's bucket.
private let names: VolumeID = 1
private let data: VolumeID = 2

/// Rewinds at chosen moments; ``BucketRun`` has those among random faults.
@Suite(.serialized) struct RewindTests {
    @Test func aRewindCanBeRepeatedAndRewound() {
        BucketScript.play { run in
            try run.put(name)
            try run.put(other)
            let before = try run.moment()
            try run.put(name)
            try run.perform { try await $0.delete(other) }
            try run.put([1])
            let after = try run.moment()
            try run.expect(run.rewind(to: before) == [name: .restored, other: .restored])
            try run.expect(run.rewind(to: before).isEmpty)
            try run.expect(run.versions(of: name, other, [1]) == [1, 2, 4])
            try run.expect(run.rewind(to: after) == [name: .restored])
            try run.expect(run.versions(of: name, other, [1]) == [3, 2, 4])
            run.site.checker.checkSwept(BucketRun.buckets[0])
        }
    }

    @Test func aRewindKeepsAVersionThatIsStoredMeanwhile() {
        BucketScript.play(catching: [.unconditionalRewind]) { run in
            try run.put(name)
            let time = try run.moment()
            try run.put(name)
            let rewind = try run.start(after: \.isFileWrite, isPlanted: true) {
                let outcomes = try await run.rewinds.rewind($0, to: time)
                try run.expect(outcomes == [name: .changed])
            }
            try run.put(name)
            try run.expect(rewind, toEndAs: nil)
            try run.expect(run.versions(of: name) == [3])
            if run.site.plant == nil { run.site.checker.checkSwept(BucketRun.buckets[0]) }
        }
    }

    @Test func aRewindKeepsTheChangesThatComeBeforeItsPlan() {
        BucketScript.play(catching: [.rewindOverLaterChange]) { run in
            for name in [name, other, [1]] { try run.put(name) }
            let time = try run.moment()
            try run.put([1])
            let rewind = try run.start(before: \.readsObjectHistory, isPlanted: true) {
                let outcomes = try await run.rewinds.rewind($0, to: time)
                try run.expect(outcomes == [name: .changed, other: .changed, [1]: .restored])
            }
            try run.put(name)
            try run.perform { try await $0.delete(other) }
            try run.expect(rewind, toEndAs: nil)
            try run.expect(run.versions(of: name, other, [1]) == [5, 0, 3])
        }
    }

    /// The name is absent before and after the client's changes, so the swap alone would succeed.
    @Test(arguments: [false, true]) func aNameThatComesAndGoesMeanwhileStaysDeleted(
        isUndelete: Bool
    ) {
        BucketScript.play { run in
            try run.put(name)
            let time = try run.moment()
            try run.perform { try await $0.delete(name) }
            let command = try run.start(after: \.isFileWrite) {
                let outcomes =
                    try await isUndelete ? $0.undeleteAll() : run.rewinds.rewind($0, to: time)
                try run.expect(outcomes == [name: .changed])
            }
            try run.put(name)
            try run.perform { try await $0.delete(name) }
            try run.expect(command, toEndAs: nil)
            try run.expect(run.versions(of: name) == [0])
            try run.world.run(for: second)
            run.site.checker.checkSwept(BucketRun.buckets[0])
        }
    }

    @Test func anUndeleteKeepsADeleteThatComesBeforeItsScan() {
        BucketScript.play { run in
            try run.put(name)
            let undelete = try run.start(before: { _ in true }) {
                let outcomes = try await $0.undeleteAll()
                try run.expect(outcomes == [name: .changed])
            }
            try run.perform { try await $0.delete(name) }
            try run.expect(undelete, toEndAs: nil)
            try run.expect(run.versions(of: name) == [0])
        }
    }

    /// The first server has missed the name without a trace, the second is out of reach, and the third excluded.
    @Test func aRewindReportsTheReplicasThatMayKnowMore() {
        BucketScript.play(replication: 2, catching: [.unreadReplicaIgnored]) { run in
            try run.put(other)
            let time = try run.whileAway(0) {
                try run.put(name)
                let time = try run.moment()
                try run.perform { try await $0.delete(name) }
                return time
            }
            run.world.machines[2].crash()
            try run.put([1])
            try run.perform(avoiding: 1, isPlanted: true) {
                let failures = try await BucketHistory(of: $0.bucket).failures
                let outcomes = try await run.rewinds.rewind($0, to: time)
                try run.expect(failures.count == 2 && outcomes.isEmpty)
            }
        }
    }

    @Test func aMemberThatWasAwayIsNoWitnessOfThatTime() {
        BucketScript.play(catching: [.rewindAcrossGap]) { run in
            // The clock of the absent member is ahead, so that its outdated version seems the latest.
            run.world.machines[0].clockOffset = 4 * second
            try run.put(name)
            let time = try run.whileAway(0) {
                try run.put(name)
                try run.world.run(for: 10 * second)
                let time = try run.moment()
                try run.put(name)
                return time
            }
            try run.expect(run.rewind(to: time) == [name: .restored])
            try run.expect(run.versions(of: name) == [2])
        }
    }

    @Test func aRewindRefusesATimeThatOnlyAnAbsentMemberKnows() {
        // With three copies, the member that was away has the chunks of the version that it knows.
        BucketScript.play(replication: 2, catching: [.rewindAcrossGap]) { run in
            try run.put(name)
            let time = try run.whileAway(0) {
                try run.put(name)
                let time = try run.moment()
                try run.put(name)
                return time
            }
            run.world.machines[2].crash()
            try run.put(other)
            let rewind = try run.start(avoiding: 1, isPlanted: true) {
                try await run.rewinds.rewind($0, to: time)
            }
            try run.expect(rewind, toEndAs: .failed)
        }
    }

    @Test func aRewindFindsANameThatOneMemberHasNeverSeen() {
        BucketScript.play(catching: [.rewindByOneMember]) { run in
            try run.put(other)
            let time = try run.whileAway(0) {
                try run.put(name)
                let time = try run.moment()
                try run.perform { try await $0.delete(name) }
                return time
            }
            try run.expect(run.rewind(to: time) == [name: .restored])
        }
    }

    @Test func aRewindRefusesATimeBeforeAVacuumOfTheNames() {
        BucketScript.play(catching: [.rewindAcrossVacuum]) { run in
            try run.put(name)
            let early = try run.moment()
            try run.put(name)
            let late = try run.moment()
            try run.vacuum(names)
            try run.expect(run.world.volume(names, on: 0).info.deletedByteCount == 0)
            // The beginning of the history outlasts a restart.
            try run.whileAway(0) {}
            try run.put(name)
            try run.expect((early...late).contains(run.reach()))
            let rewind = try run.start(isPlanted: true) {
                try await run.rewinds.rewind($0, to: early)
            }
            try run.expect(rewind, toEndAs: .failed)
            try run.expect(run.rewind(to: late) == [name: .restored])
            try run.expect(run.versions(of: name) == [2])
        }
    }

    @Test func aRewindReportsVacuumedDataAndStillRestoresMetadata() {
        BucketScript.play { run in
            try run.put(name)
            try run.put(other)
            let time = try run.moment()
            try run.put(name)
            try run.perform {
                _ = try await BucketObject(other, in: $0.bucket).setMetadata(
                    { _ in ObjectMetadata(clientHeaders: [ObjectHeader("content-type", "junk")]) },
                    if: { _ in })
            }
            try run.expect(run.reach() < time)
            try run.vacuum(data)
            try run.expect(run.reach() > time)
            let lost = ObjectReviver.Outcome.lost("its data has been vacuumed or lost")
            try run.expect(run.rewind(to: time) == [name: lost, other: .restored])
            try run.expect(run.versions(of: name, other) == [3, 2])
            let record = try run.world.finish {
                try await BucketObject(other, in: run.client().bucket).head()
            }
            try run.expect(record.metadata == ObjectMetadata())
        }
    }

    /// The byte is one of the record's data, or of its key.
    @Test(arguments: [30, 6], [UInt8(0), 1])
    func aDamagedVersionUncoversNoOlderOne(byte: Int, replication: UInt8) {
        BucketScript.play(replication: replication) { run in
            try run.put(name)
            try run.put(name)
            let volume = try run.world.volume(names, on: run.world.holders(of: names)[0])
            let (generation, entry) = try #require(try volume.locate(RecordKey.object(name)))
            let time = try run.moment()
            try run.put(name)
            for offset in [byte, byte + 1] {
                (generation.data.file as? SimulatedFile)?.inode.rot(at: Int(entry.offset) + offset)
            }
            let isRestored = run.world.holders(of: names).count > 1
            try run.expect(
                run.rewind(to: time)[name]
                    == (isRestored ? .restored : .lost("its record is damaged")))
            try run.expect(run.versions(of: name) == [isRestored ? 2 : 3])
        }
    }

    @Test func aRewindRefusesChangesThatAClockHasDatedTooLate() {
        BucketScript.play(replication: 0, catching: [.rewindAcrossGap]) { run in
            try run.put(name)
            for machine in run.world.machines { machine.clockOffset = 30 * second }
            try run.put(other)
            for machine in run.world.machines { machine.clockOffset = 0 }
            func expectRefusal(of time: Ticks) throws {
                let rewind = try run.start(isPlanted: true) {
                    try await run.rewinds.rewind($0, to: time)
                }
                try run.expect(rewind, toEndAs: .failed)
            }
            try expectRefusal(of: run.moment())
            try run.put(name)
            let time = try run.moment()
            try run.put(name)
            try run.world.run(for: 40 * second)
            let later = try run.moment()
            try run.put(name)
            try expectRefusal(of: time)
            try run.expect(run.rewind(to: later) == [name: .restored])
        }
    }

    @Test func overwrittenNamesCountAsDeletedWhereverTheIndexComesFrom() {
        BucketScript.play { run in
            for _ in 0..<4 { try run.put(name) }
            func expectLog() throws {
                let volume = try run.world.volume(names, on: 0)
                let logged = volume.state.withLock { $0.deleteLog.bytes }
                try run.expect(logged > 0 && logged == volume.info.deletedByteCount)
            }
            try expectLog()
            try run.whileAway(0) {}
            try expectLog()
            try run.world.volume(names, on: 0).repairIndex("a test")
            try expectLog()
        }
    }
}

extension HostRequest.Operation {
    fileprivate var readsObjectHistory: Bool {
        if case .scanHistory(let query) = self {
            query.keys.overlaps(RecordKey.objects)
        } else {
            false
        }
    }
}

extension GatewayClient {
    fileprivate func undeleteAll() async throws -> [[UInt8]?: ObjectReviver.Outcome] {
        let outcomes = Box<[[UInt8]?: ObjectReviver.Outcome]>([:])
        try await BucketRepair(bucket, isDryRun: false) { outcomes.value[$0] = $1 }
            .undelete(prefix: [], since: 0)
        return outcomes.value
    }
}

extension BucketScript {
    /// Expects a result of the product as it is; that of a planted bug is for the invariants to judge.
    fileprivate func expect(_ isMet: Bool, line: Int = #line) throws {
        try world.expect(isMet || site.plant != nil, "another result", line: line)
    }

    fileprivate func put(_ name: [UInt8]) throws { try perform { try await $0.put(name) } }

    /// Returns a time that no change is close to.
    fileprivate func moment() throws -> Ticks {
        try world.run(for: 2 * second)
        return world.now - second
    }

    fileprivate func rewind(to time: Ticks) throws -> [[UInt8]?: ObjectReviver.Outcome] {
        let outcomes = Box<[[UInt8]?: ObjectReviver.Outcome]>([:])
        try perform(isPlanted: true) {
            outcomes.value = try await self.rewinds.rewind($0, to: time)
        }
        return outcomes.value
    }

    fileprivate func versions(of names: [UInt8]...) throws -> [NameHistory.Version] {
        try names.map { name in try world.finish { try await self.client().get(name) } }
    }

    fileprivate func reach() throws -> Ticks {
        let reach = try world.finish { try await RewindReach(of: self.client().bucket) }
        return Ticks(reach.earliest / 1000) - World.origin
    }

    fileprivate func vacuum(_ id: VolumeID) throws {
        for number in world.holders(of: id) {
            try world.volume(id, on: number).compact()
            try world.volume(id, on: number).commitCompaction()
        }
    }

    /// Runs `body` while a server is down, and then lets that server catch up.
    fileprivate func whileAway<Value>(_ server: Int, _ body: () throws -> Value) throws -> Value {
        world.machines[server].crash()
        let value = try body()
        world.machines[server].start()
        try world.run(for: 30 * second)
        return value
    }
}
