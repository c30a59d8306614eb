import Allocation
import Model
import ReplicaControl
import Testing

@testable import Cluster

@Suite struct RowInvariantTests {
    private static let a = DirectoryID("a")
    private static let b = DirectoryID("b")
    private static let encoding = Encoding(id: 7, ratio: .standard, startedAt: 0)

    private func row(
        _ stage: VolumeRow.Stage = .established, _ mode: VolumeMode = .epochs, epoch: Epoch = 5,
        memberEpoch: Epoch = 4, members: [DirectoryID] = [a, b],
        _ edit: (inout VolumeEncodings) -> Void = { _ in }
    ) -> VolumeRow {
        var row = VolumeRow(
            id: 1, stage: stage, mode: mode, epoch: epoch, memberEpoch: memberEpoch,
            replicas: members.map { CatalogReplica($0, .member) })
        row.encodings.list(Self.encoding, isReady: true)
        edit(&row.encodings)
        return row
    }

    @Test(arguments: RowInvariant.allCases) func eachRuleRefusesAChange(rule: RowInvariant) {
        let new =
            switch rule {
            case .epochsRise: row(epoch: 4)
            case .stagesFollow: row(.creating)
            case .membersChangeWithEpoch: row(epoch: 6, members: [Self.a])
            case .encodingsEndWithEpoch: row { $0.retire([7]) }
            case .encodingsStayReady: row { $0.list(Self.encoding, isReady: false) }
            case .memberEpochWasBegun: row(memberEpoch: 6)
            case .oneRolePerDirectory: row(memberEpoch: 5, members: [Self.a, Self.a])
            case .membersFitMode: row(.established, .single)
            case .unequalMembersAreCompatible: row(.adopting)
            case .retiredIsNotListed: row(memberEpoch: 5) { $0.retired = [7] }
            case .resumableIsRetired: row { $0.resumable = Self.encoding }
            }
        #expect(RowInvariant.check(row(), new) == rule)
    }

    @Test func aStoredRowThatBreaksARuleCanStillChange() {
        let old = row(.established, .single)
        #expect(RowInvariant.check(old, row(.established, .single, epoch: 6)) == nil)
        #expect(RowInvariant.check(nil, old) == .membersFitMode)
    }
}
