import Allocation
import Model
import Synchronization
import Testing
import Wire

@testable import Master

@Suite struct OldCopyTests {
    private let start = ContinuousClock.now
    let one = FakeServer("a:1")
    private let two = FakeServer("b:1")
    let three = FakeServer("c:1")
    var topology = Topology(volumeSizeLimit: 1 << 20, acceptedVolumeID: 1000)

    init() throws {
        let volume = VolumeInfo(
            id: 3, replication: try ReplicaPlacement(parsing: "001"), size: 1000, fileCount: 10,
            modifiedAtSecond: 1000)
        for server in [one, two, three] { server.add(volume) }
    }

    mutating func report(_ server: FakeServer, after seconds: Int, isKnown: Bool = false) {
        var beat = Heartbeat(server.report)
        beat.topologyID = isKnown ? "this" : ""
        let link = ServerLink(connection: ServerLink.inProcess, peer: server)
        #expect(throws: Never.self) {
            try topology.take(beat, from: link, now: start + .seconds(seconds))
        }
        topology.checkInvariants()
    }

    private func write(_ servers: FakeServer...) {
        for server in servers {
            server.change(3) {
                $0.size += 500
                $0.fileCount += 5
                $0.modifiedAtSecond += 1000
            }
        }
    }

    private func delete(_ servers: FakeServer...) {
        for server in servers {
            server.change(3) {
                $0.size += 32
                $0.deleteCount += 1
            }
        }
    }

    private mutating func review(after seconds: Int) -> [String] {
        defer { topology.checkInvariants() }
        return topology.reviewSurplus(now: start + .seconds(seconds)).flatMap {
            $0.news(of: $0.copies.map(\.volume))
        }
    }

    /// What the masters agree on.
    private mutating func agree() {
        while let admission = topology.nextAdmission() { topology.finish(admission) }
        topology.checkInvariants()
    }

    private var shown: [String] { topology.places(of: 3).map(\.url) }
    private var reason: String? { topology.volumes[3]?.reason?.description }

    /// `two` goes, `three` gets a copy, files are written, and `two` is back.
    mutating func bringBackTwo() {
        report(one, after: 0)
        report(two, after: 0)
        topology.disconnect(two.id)
        report(three, after: 100)
        write(one, three)
        report(one, after: 200)
        report(three, after: 200)
        _ = topology.changes.take()
        report(two, after: 300)
    }

    @Test mutating func anOldDiskThatComesBackIsLeftOut() {
        bringBackTwo()
        #expect(shown == ["a:1", "c:1"])
        #expect(topology.changes.list.isEmpty)
        #expect(topology.allLocations.first { $0.server.url == "b:1" }?.added == [])
        // The volume goes on without it.
        #expect(reason == nil)
        #expect(topology.layouts[0].slots[0].targets.map(\.url) == ["a:1", "c:1"])
        #expect(review(after: 339).isEmpty)
        #expect(
            review(after: 340) == [
                "b:1 has stale replicas, excluded from lookups and writes; the current replicas "
                    + "have all their files, so delete them: weed volume delete -node=b:1 3"
            ])
        #expect(review(after: 400).isEmpty)
        // It is no help when a good one is lost, and better than nothing.
        topology.disconnect(one.id)
        #expect(shown == ["c:1"])
        #expect(reason == "1 of 2 replicas connected: on c:1")
        topology.disconnect(three.id)
        #expect(shown == ["b:1"])
        #expect(
            reason == "only stale replicas are connected, on b:1: start a server that has a "
                + "current replica; if none is left, promote a stale one with "
                + "/vol/accept?volumeId=3&node=b:1")
        report(three, after: 500)
        #expect(shown == ["c:1"])
        two.state.withLock { $0.volumes = [:] }
        report(two, after: 600)
        two.add(three.report.volumes[0])
        report(two, after: 700)
        agree()
        #expect(shown == ["b:1", "c:1"] && reason == nil)
    }

    /// Killed in the middle of an upload, or compacted before the others were: more bytes, not more files.
    @Test(arguments: [UInt16(0), 1])
    mutating func aLongerCopyThatComesBackIsLeftOutAtOnce(_ revision: UInt16) {
        two.change(3) {
            $0.size += 1_000_000
            $0.compactRevision = revision
        }
        bringBackTwo()
        #expect(shown == ["a:1", "c:1"] && reason == nil)
    }

    @Test mutating func anEqualCopyThatComesBackIsASpareOne() {
        report(one, after: 0)
        report(two, after: 0)
        topology.disconnect(two.id)
        report(three, after: 100)
        report(two, after: 300)
        #expect(shown == ["a:1", "c:1"] && reason == nil)
        #expect(review(after: 340).count == 1)
        // Whether the other has changed is not known before its next report.
        topology.disconnect(one.id)
        #expect(shown == ["c:1"])
        let later = ContinuousClock.now - start + Topology.surplusPatience
        let seconds = Int(later.components.seconds) + 400
        #expect(review(after: seconds).isEmpty)
        #expect(shown == ["c:1"])
        agree()
        #expect(shown == ["b:1", "c:1"] && reason == nil)
    }

    /// Files may be of one length, and each server may have one that the other lacks.
    @Test mutating func aCopyWithAnotherLastChangeIsNoSpareOne() {
        two.change(3) { $0.modifiedAtSecond += 1 }
        report(one, after: 0)
        report(two, after: 0)
        topology.disconnect(two.id)
        report(three, after: 100)
        report(two, after: 300)
        topology.disconnect(one.id)
        let later = ContinuousClock.now - start + Topology.surplusPatience
        _ = review(after: Int(later.components.seconds) + 400)
        agree()
        #expect(shown == ["c:1"] && reason == "1 of 2 replicas connected: on c:1")
    }

    /// Killed in the middle of an upload, it is longer than the others, and back before them.
    @Test mutating func aNewLeaderKnowsWhichCopiesWereReplaced() throws {
        let volume = three.report.volumes[0]
        three.state.withLock { $0.volumes = [:] }
        for server in [one, two, three] { report(server, after: 0) }
        two.change(3) { $0.size += 1_000_000 }
        topology.disconnect(two.id)
        three.add(volume)
        let later = Int((ContinuousClock.now - start).components.seconds) + 11
        report(three, after: later)
        // Not before all masters know.
        #expect(shown == ["a:1"] && reason == "1 of 2 replicas connected: on a:1")
        agree()
        #expect(shown == ["a:1", "c:1"] && reason == nil)
        topology.forgetAll(acceptedVolumeID: 1000, holders: topology.known)
        report(two, after: 200)
        #expect(
            reason == "only stale replicas are connected, on b:1: start a server that has a "
                + "current replica; if none is left, promote a stale one with "
                + "/vol/accept?volumeId=3&node=b:1")
        report(one, after: 200)
        #expect(shown == ["a:1"] && reason == "1 of 2 replicas connected: on a:1")
        report(three, after: 200)
        #expect(shown == ["a:1", "c:1"] && reason == nil)
        topology.disconnect(three.id)
        _ = review(after: 1000)
        agree()
        #expect(shown == ["a:1"])
    }

    /// Volume 3 on `one` and `two`, as the masters agreed; `three` is there without it.
    private mutating func settle() -> VolumeInfo {
        let volume = three.report.volumes[0]
        three.state.withLock { $0.volumes = [:] }
        topology.known.set([one, two].map { PlaceID($0.id) }, of: 3)
        for server in [one, two, three] { report(server, after: 0) }
        return volume
    }

    @Test mutating func aVolumeWithKnownHoldersCanBeMoved() {
        three.add(settle())
        // Files come while it is copied.
        write(one, two)
        report(three, after: 5)
        agree()
        one.state.withLock { $0.volumes = [:] }
        report(one, after: 6)
        #expect(shown == ["b:1", "c:1"] && reason == nil)
        two.state.withLock { $0.volumes = [:] }
        report(two, after: 7)
        #expect(shown == ["c:1"] && reason == "1 of 2 replicas connected: on c:1")
    }

    /// An index that has to be built anew delays the report of a volume.
    @Test mutating func aCopyThatWasOpenedLateIsNotNew() {
        let volume = settle()
        topology.disconnect(three.id)
        topology.disconnect(two.id)
        var beat = Heartbeat(three.report)
        beat.opening = [3]
        let link = ServerLink(connection: ServerLink.inProcess, peer: three)
        #expect(throws: Never.self) {
            try topology.take(beat, from: link, now: start + .seconds(9))
        }
        three.add(volume)
        three.change(3) { $0.size += 1 }
        report(three, after: 10)
        agree()
        #expect(shown == ["a:1"])
    }

    /// With as many as there should be copies, their servers would take changes.
    @Test mutating func oldCopiesAmongThemselvesTakeNoChanges() throws {
        three.add(settle())
        for server in [one, two, three] { topology.disconnect(server.id) }
        topology.known.set([PlaceID(three.id)], of: 3)
        write(two)
        report(one, after: 20)
        report(two, after: 20)
        #expect(shown == ["b:1"])
        #expect(topology.acceptOld(3, on: "c:1") == nil)
        let accepted = topology.acceptOld(3, on: "b:1")
        topology.finish(try #require(accepted))
        #expect(shown == ["b:1"] && reason == "1 of 2 replicas connected: on b:1")
        #expect(topology.acceptOld(3, on: "a:1") == nil)
        report(three, after: 30)
        agree()
        #expect(shown == ["b:1"])
    }

    /// One has a file that nobody heard was stored, and owes it to the others.
    @Test(arguments: [false, true])
    mutating func whoMissedNothingBecauseTheVolumeStoodStillCounts(_ saysGoodbye: Bool) throws {
        let volume = settle()
        if saysGoodbye {
            var beat = Heartbeat(two.report)
            beat.volumes = []
            let link = ServerLink(connection: ServerLink.inProcess, peer: two)
            #expect(throws: Never.self) { try topology.take(beat, from: link, now: start) }
        }
        topology.disconnect(two.id)
        write(one)
        // Whom the masters named instead has not come.
        topology.known.set([one, three].map { PlaceID($0.id) }, of: 3)
        report(one, after: 20)
        report(two, after: 21)
        agree()
        #expect(shown == ["a:1", "b:1"] && reason == nil)
        three.add(volume)
        report(three, after: 22)
        agree()
        topology.disconnect(two.id)
        topology.disconnect(one.id)
        #expect(shown == ["c:1"])
    }

    /// With a copy too many a volume goes on without the one that is lost.
    @Test mutating func aLostCopyOfThreeIsOldAfterwards() {
        for server in [one, two, three] { report(server, after: 0) }
        topology.disconnect(one.id)
        agree()
        #expect(shown == ["b:1", "c:1"] && reason == nil)
        topology.forgetAll(acceptedVolumeID: 1000, holders: topology.known)
        report(one, after: 1)
        report(two, after: 1)
        #expect(shown == ["b:1"])
    }

    /// Two admissions of one volume at a time: the later one counts, and whose copies count is known.
    @Test mutating func ofTwoNewCopiesOneCounts() throws {
        let volume = settle()
        topology.disconnect(two.id)
        let key = try #require(topology.serverKey(three.id))
        #expect(topology.expectCopy(of: 3, on: key) == [PlaceID(three.id)])
        let arrival = try #require(topology.volumes[3]?.arrival)
        three.add(volume)
        report(three, after: 10)
        let first = topology.admission(of: 3, on: key, since: arrival)
        report(two, after: 11)
        topology.newcomers.insert(Newcomer(volume: 3, server: two.id, isSpare: true))
        let second = topology.nextAdmission()
        topology.finish(try #require(first))
        topology.finish(try #require(second))
        agree()
        #expect(shown.count == 2 && reason == nil)
        for server in [one, two, three] {
            let isKnown = topology.known.include(PlaceID(server.id), of: 3)
            #expect(isKnown == shown.contains(server.url))
        }
        #expect(topology.admission(of: 3, on: key, since: arrival) == nil)
    }

    @Test mutating func aNewLeaderFindsOldCopiesToo() {
        write(one, three)
        delete(one, three)
        report(two, after: 0, isKnown: true)
        report(one, after: 1, isKnown: true)
        report(three, after: 2, isKnown: true)
        #expect(shown == ["a:1", "b:1", "c:1"])
        #expect(review(after: 42).count == 1)
        #expect(shown == ["a:1", "c:1"] && reason == nil)
        #expect(topology.changes.take().last?.removed == [3])
        // One that is told of the others first needs no time for it.
        topology.forgetAll(acceptedVolumeID: 1000)
        for server in [one, three, two] { report(server, after: 100, isKnown: true) }
        #expect(shown == ["a:1", "c:1"])
    }

    /// Reports come one after the other, and while a volume is moved it has a copy too many.
    @Test mutating func lateReportsAndMovesHideNothing() {
        let volume = three.report.volumes[0]
        three.state.withLock { $0.volumes = [:] }
        for server in [one, two, three] { report(server, after: 0, isKnown: true) }
        three.add(volume)
        report(three, after: 1, isKnown: true)
        for round in 1...20 {
            delete(one, two, three)
            report(one, after: round * 5, isKnown: true)
            report(two, after: round * 5, isKnown: true)
            #expect(review(after: round * 5).isEmpty)
            #expect(shown == ["a:1", "b:1", "c:1"])
            report(three, after: round * 5 + 4, isKnown: true)
        }
        // The compaction of one is over before that of the others.
        one.change(3) { ($0.size, $0.fileCount, $0.deleteCount) = (500, 5, 0) }
        one.change(3) { $0.compactRevision = 1 }
        two.change(3) { ($0.size, $0.fileCount, $0.deleteCount) = (500, 5, 0) }
        two.change(3) { $0.compactRevision = 1 }
        report(one, after: 105, isKnown: true)
        report(two, after: 105, isKnown: true)
        #expect(shown == ["a:1", "b:1", "c:1"])
        one.state.withLock { $0.volumes = [:] }
        report(one, after: 106, isKnown: true)
        #expect(shown == ["b:1", "c:1"] && reason == nil)
        #expect(review(after: 200).isEmpty)
    }
}
