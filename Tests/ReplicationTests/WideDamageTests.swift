import Model
import Testing

@testable import Needles
@testable import Replication

@Suite("Damage to more files than a volume lists")
struct WideDamageTests {
    private static let listed = NeedleKey(Volume.listedDamagedFiles)
    private let keys = 1...listed + 50

    /// Returns two replicas, the first of which has lost all files but a last one.
    private func damagedGroup() throws -> PeerGroup {
        let group = try PeerGroup(2)
        let writes = (1...keys.upperBound + 1).map {
            ReconciledChange.write(
                $0, cookie: PeerGroup.cookie, content: PeerGroup.content(Array("text".utf8)),
                appendTime: 0)
        }
        for number in 0...1 { try group[number].reconcile(writes) }
        for key in keys { try group.damage(key, in: 0) }
        return group
    }

    @Test("all files are repaired, although the list is no longer full")
    func listHasShrunk() async throws {
        let group = try damagedGroup()
        defer { group.close() }
        try group[0].verifyRecords()
        try group.put(1, "text", in: 0, 1)
        let result = try await group.reconciler(0).heal(from: group.peers(1), readsAll: false)
        #expect(result == (UInt64(keys.count - 1), 0))
        #expect(group[0].damagedFileCount == 0)
        #expect(Set(group.texts(keys, in: 0)) == ["text"])
    }

    @Test("files that no replica has do not hide those that can be repaired")
    func listIsFullOfLostFiles() async throws {
        let group = try damagedGroup()
        defer { group.close() }
        for key in 1...Self.listed { try group.damage(key, in: 1) }
        #expect(try await group.reconciler(0).heal(from: group.peers(1), readsAll: true) == (50, 0))
        #expect(Set(group.texts(keys.suffix(50), in: 0)) == ["text"])
    }

    @Test("a replica stays damaged after a restart, although all listed files were deleted")
    func restart() async throws {
        let group = try damagedGroup()
        defer { group.close() }
        try group[0].verifyRecords()
        try group[0].reconcile(group[0].damagedKeys.map(ReconciledChange.delete))
        try group.reopen(0)
        #expect(group[0].damagedKeys == [] && group[0].damagedFileCount > 0)
        #expect(try await group.reconciler(0).heal(from: [], readsAll: false) == (0, 0))
        #expect(group[0].damagedKeys == Array(keys.suffix(50)) && !group[0].hasUnlistedDamage)
    }
}
