import Allocation
import Model
import Raft
import Testing

@testable import Master

/// Three machines, each with a master of its number and one volume server.
@Suite("A leader that machines cannot work with") struct LeaderIsolationTests {
    private static let machines = (1...3).map {
        DirectoryRow(name: "disk\($0)", serverID: "s\($0)", url: "m\($0):8080")
    }

    private func survey(by master: Int, reaches: [Int], misses: [NodeID] = []) -> MachineSurvey {
        MachineSurvey(
            master: NodeID(master), host: "m\(master)",
            reached: Set(reaches.map { Self.machines[$0 - 1].id }), unreachedMasters: Set(misses))
    }

    /// Returns the decision of the first master after two equal surveys.
    private func successor(_ own: MachineSurvey, _ followers: MachineSurvey...)
        -> LeaderIsolation.Successor?
    {
        var isolation = LeaderIsolation()
        let results = (0..<2).map { _ in
            isolation.successor(
                to: own, followers: followers, isAlone: followers.isEmpty, machines: Self.machines)
        }
        #expect(results[0] == nil)
        return results[1]
    }

    @Test func itsOwnServerDoesNotKeepALeaderBehindAFirewall() {
        let walled = survey(by: 1, reaches: [1])
        let second = survey(by: 2, reaches: [2, 3], misses: [1])
        let third = survey(by: 3, reaches: [2, 3], misses: [1])
        #expect(successor(walled, second, third) == .master(2))
        #expect(successor(second, third) == nil)
    }

    @Test func aLeaderThatCanCallNobodyLeavesTheChoiceToRaft() {
        let mute = survey(by: 1, reaches: [1], misses: [2, 3])
        #expect(successor(mute) == .any)
        #expect(
            successor(survey(by: 2, reaches: [2, 3]), mute, survey(by: 3, reaches: [2, 3])) == nil)
        #expect(successor(survey(by: 1, reaches: [1, 2, 3], misses: [2, 3])) == nil)
    }

    @Test func theMachineBesideABrokenLinkLeads() {
        let first = survey(by: 1, reaches: [1, 3], misses: [2])
        let middle = survey(by: 3, reaches: [1, 2, 3])
        #expect(successor(first, middle) == .master(3))
        #expect(successor(middle, first, survey(by: 2, reaches: [2, 3], misses: [1])) == nil)
    }

    @Test func aBlockedPortOfTheMasterOrOfItsServerIsEnough() {
        let all = [1, 2, 3]
        #expect(
            successor(survey(by: 1, reaches: all), survey(by: 2, reaches: all, misses: [1]))
                == .master(2))
        let hiding = survey(by: 1, reaches: all)
        let second = survey(by: 2, reaches: [2, 3])
        #expect(successor(hiding, second, survey(by: 3, reaches: [2, 3])) == .master(2))
        #expect(successor(second, hiding, survey(by: 3, reaches: [2, 3])) == nil)
    }

    @Test(arguments: [[], [1], [2], [1, 2]]) func serversThatAreDownChangeNothing(up: [Int]) {
        let surveys = (1...3).map { survey(by: $0, reaches: up) }
        #expect(successor(surveys[0], surveys[1], surveys[2]) == nil)
    }

    @Test func oneSurveyThatDiffersIsNotEnough() {
        var isolation = LeaderIsolation()
        let results = [[1], [1, 2, 3], [1], [1, 2, 3]].map {
            isolation.successor(
                to: survey(by: 1, reaches: $0), followers: [survey(by: 2, reaches: [1, 2, 3])],
                isAlone: false, machines: Self.machines)
        }
        #expect(results.allSatisfy { $0 == nil })
    }

    @Test func aSurveyHasOneServerOfEachMachineThatWasUpLately() {
        var catalog = Catalog()
        let servers: [(url: String, hostID: String, lastSeen: UInt64)] = [
            ("a:1", "", 9990), ("a:2", "", 0), ("b:1", "one", 0), ("b:2", "two", 9900),
            ("c:1", "", 1),
        ]
        for (url, hostID, lastSeen) in servers {
            var row = DirectoryRow(name: url, serverID: url, url: url)
            row.grpcPort = 1
            row.hostID = hostID
            row.lastSeen = lastSeen
            #expect(catalog.apply(.putDirectory(row)) == .applied)
        }
        let urls = MachineSurvey.machines(in: catalog, now: 10_000).map(\.url)
        #expect(urls.sorted() == ["a:2", "b:1", "b:2"])
    }
}
