import Needles
import Testing

@testable import Backup

/// The choice of the current replica among those on the disks of an export.
@Suite struct ReplicaChoiceTests {
    private static let catalog: UInt64 = .max - 5
    private static let otherCatalog: UInt64 = 1 << 60

    private func replica(
        _ directory: UInt64, epoch: UInt64, peers: Int, catalog: UInt64 = Self.catalog,
        lastAppend: UInt64 = 1, _ change: (inout ReplicaFile) -> Void = { _ in }
    ) -> ReplicaChoice.Replica {
        var file = ReplicaFile(directory: directory, wasActive: true)
        file.epoch = catalog &+ epoch
        file.hasUsedEpochs = true
        file.peers = (0..<peers).map { "peer\($0)" }
        change(&file)
        return .init(file: file, lastAppend: lastAppend)
    }

    private func expect(
        _ all: [ReplicaChoice.Replica], areEqual: Bool = false, gives current: [Int],
        doubt: ReplicaChoice.Doubt? = nil, sourceLocation: SourceLocation = #_sourceLocation
    ) {
        let choice = ReplicaChoice(among: all) { _ in areEqual }
        #expect(choice.current == current, sourceLocation: sourceLocation)
        #expect(choice.doubt == doubt, sourceLocation: sourceLocation)
    }

    @Test func theNewestEpochWinsWhateverTheClocksSay() {
        let stale = replica(1, epoch: 4, peers: 2, lastAppend: 99)
        let members = [replica(2, epoch: 9, peers: 1), replica(3, epoch: 9, peers: 1)]
        expect([stale] + members, gives: [1, 2])
        expect([stale, replica(2, epoch: 9, peers: 0)], gives: [1])
    }

    @Test func anAbsentMemberMayHaveGoneOn() {
        let stale = replica(1, epoch: 4, peers: 2)
        expect([stale], gives: [0], doubt: .absentPeers(["peer0", "peer1"]))
        expect([stale, replica(2, epoch: 5, peers: 1)], gives: [1], doubt: .absentPeers(["peer0"]))
    }

    @Test func aCopyOfADiskStandsForNoOtherMember() {
        let copies = [1, 2].map { replica(1, epoch: 4, peers: 1, lastAppend: $0) }
        expect(copies, gives: [1, 0], doubt: .absentPeers(["peer0"]))
    }

    @Test func aMemberCountsAlthoughItHasMissedTheLastEpoch() {
        let newest = replica(1, epoch: 5, peers: 1)
        expect([newest, replica(2, epoch: 4, peers: 1)], gives: [0])
        expect(
            [newest, replica(2, epoch: 3, peers: 1)], gives: [0], doubt: .absentPeers(["peer0"]))
    }

    @Test func anUnfinishedCopyIsNeverCurrent() {
        let copy = replica(2, epoch: 5, peers: 0) { $0.wasActive = false }
        expect([copy, replica(1, epoch: 4, peers: 0)], gives: [1])
        expect([copy], gives: [0], doubt: .unknownPeers)
    }

    @Test func ofTwoCatalogsThatWithAllItsMembersIsTheLater() {
        let old = replica(1, epoch: 7, peers: 2)
        let new = [2, 3].map { replica($0, epoch: 1, peers: 1, catalog: Self.otherCatalog) }
        expect([old] + new, gives: [1, 2])
        expect([old, new[0]], gives: [0, 1], doubt: .unordered)
    }

    @Test func replicasWithoutEpochsMustBeEqual() {
        let foreign = [1, 2].map { ReplicaChoice.Replica(file: nil, lastAppend: $0) }
        expect(foreign, areEqual: true, gives: [1, 0])
        expect(foreign, gives: [1, 0], doubt: .unordered)
        let compatible = [1, 2].map { replica($0, epoch: 3, peers: 1) { $0.hasUsedEpochs = false } }
        expect(compatible, gives: [0, 1], doubt: .unordered)
        expect([compatible[0]], gives: [0], doubt: .absentPeers(["peer0"]))
    }
}
