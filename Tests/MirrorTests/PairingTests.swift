import ReplicaControl
import Testing

@testable import Mirror

/// What the mirror does next, for each pair of roles.
@Suite struct PairingTests {
    private typealias Site = (role: SiteState.Role, generation: UInt64)

    private func next(_ first: Site, _ second: Site, isPlanned: Bool = false, otherPair: UInt64 = 1)
        -> String
    {
        var sites = [first, second].map { site in
            var overview = SiteOverview()
            overview.status.state.role = site.role
            overview.status.state.generation = site.generation
            overview.status.isPlanned = isPlanned
            return overview
        }
        sites[0].status.state.pair = 1
        sites[1].status.state.pair = otherPair
        sites[1].status.state.side = 1
        switch Pairing(sites, names: ["a", "b"]) {
        case .unrelated: return "refuse"
        case .waiting: return "wait"
        case .copying(let source): return "copy from \(source)"
        case .step(let site, .yield(let generation, _)): return "\(site) yields to \(generation)"
        case .step(let site, .follow): return "\(site) follows"
        case .step(let site, let change): return "\(site) does \(change)"
        }
    }

    @Test func theStandbyCopiesFromThePrimaryInEitherOrder() {
        #expect(next((.primary, 2), (.standby, 2)) == "copy from 0")
        #expect(next((.standby, 3), (.primary, 3)) == "copy from 1")
    }

    @Test func nothingIsCopiedBetweenUnrelatedClusters() {
        #expect(next((.primary, 2), (.standby, 2), otherPair: 7) == "refuse")
        #expect(next((.primary, 2), (.none, 2)) == "refuse")
    }

    @Test func nothingIsCopiedFromAPrimaryThatWasRolledBack() {
        #expect(next((.primary, 2), (.standby, 4)) == "refuse")
    }

    @Test func theOlderOfTwoPrimariesYields() {
        #expect(next((.primary, 2), (.primary, 3)) == "0 yields to 3")
    }

    @Test func aFencedSiteFollowsByItselfOnlyAfterASwitchover() {
        #expect(next((.fenced, 3), (.standby, 2), isPlanned: true) == "copy from 0")
        #expect(next((.fenced, 3), (.primary, 3), isPlanned: true) == "0 follows")
        #expect(next((.fenced, 3), (.primary, 3)) == "wait")
    }
}
