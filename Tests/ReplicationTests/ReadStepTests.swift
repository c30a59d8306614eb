import Testing

@testable import Replication

@Suite struct ReadStepTests {
    private static let fallback = ReadStep.readLocally(isConfirmed: false)

    /// Returns the step that follows `step` if the peers respond with these statuses.
    private func next(_ step: ReadStep, _ statuses: Int?..., epoch: UInt64? = nil) -> ReadStep? {
        guard case .ask(let detour) = step else { return nil }
        var misses = ReadMisses()
        for status in statuses { misses.add(status: status, storedEpoch: epoch) }
        return .after(misses, from: detour)
    }

    @Test func aPeersVerdictOverridesAReplicaThatMayBeStale() {
        let outsider = ReadRule.witnesses(["a"], isMember: false)
        for rule in [outsider, .witnesses(["a"], isMember: true), .remembered(["a"], epoch: 7)] {
            let first = ReadStep.first(under: rule, mayForward: true)
            #expect(next(first, nil, 404) == .notFound)
            #expect(next(first, 404, 500) == .failed)
            #expect(next(first, nil, 503) == (rule == outsider ? .unavailable() : Self.fallback))
        }
    }

    @Test func aReplicaWithoutProofNeverServes() {
        let rule = ReadRule.unproven(["a"], epoch: 7)
        let first = ReadStep.first(under: rule, mayForward: true)
        #expect(next(first, nil, 503) == .unavailable())
        #expect(next(first, 404) == .notFound)
        #expect(ReadStep.first(under: rule, mayForward: false) == .unavailable(storedEpoch: 7))
    }

    @Test func onlyANewerEpochOfTheSameCatalogProvesAReplicaStale() {
        let own = UInt64.max - 1
        let first = ReadStep.first(under: .remembered(["a"], epoch: own), mayForward: true)
        for epoch in [own + 1, own &+ 3] {
            #expect(next(first, 503, epoch: epoch) == .unavailable())
        }
        for epoch in [own, own - 1, 0, 1 << 50] {
            #expect(next(first, 503, epoch: epoch) == Self.fallback)
        }
    }

    @Test func localDamageNeverBecomesNotFound() {
        #expect(next(.afterLocalError(others: .lookedUp, mayForward: true), 404) == .failed)
    }

    @Test func aForwardedReadIsNotForwardedAgain() {
        let steps: [ReadStep] = [
            .first(under: .remembered(["a"], epoch: 7), mayForward: false),
            .first(under: .witnesses(["a"], isMember: true), mayForward: false),
            .afterLocalMiss(isConfirmed: true, mayHaveMissedWrite: true, mayForward: false),
            .afterLocalError(others: .known(["a"]), mayForward: false),
        ]
        #expect(steps == [.unavailable(storedEpoch: 7), .unavailable(), .notFound, .failed])
    }
}
