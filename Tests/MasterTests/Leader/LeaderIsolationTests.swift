import Raft
import Testing

@testable import Master

@Suite("A leader that no volume server reaches") struct LeaderIsolationTests {
    /// Returns the result of each poll, given the leader's count and those of followers 2 and 3.
    private func successors(_ polls: [(UInt64, UInt64?, UInt64?)]) -> [NodeID?] {
        var isolation = LeaderIsolation()
        return polls.map { own, second, third in
            isolation.successor(own: own, followers: [2: second, 3: third].compactMapValues { $0 })
        }
    }

    @Test func handsOverToTheMasterWithTheMostContacts() {
        let polls: [(UInt64, UInt64?, UInt64?)] = (0..<6).map { (7, 100 + $0, 10 * $0) }
        #expect(successors(polls) == [nil, nil, nil, nil, 3, nil])
    }

    @Test func staysWhileAnyServerReachesIt() {
        let polls: [(UInt64, UInt64?, UInt64?)] = (0..<40).map { ($0 / 4, 10 * $0, 10 * $0) }
        #expect(successors(polls).allSatisfy { $0 == nil })
    }

    @Test("stays if the servers have stopped, even between two of their heartbeats")
    func allServersAreDown() {
        let polls: [(UInt64, UInt64?, UInt64?)] = (0..<40).map { (7, min($0, 2), min($0, 2)) }
        #expect(successors(polls).allSatisfy { $0 == nil })
    }

    @Test func staysIfAStartingServerReachesAFollowerFirst() {
        let polls: [(UInt64, UInt64?, UInt64?)] =
            Array(repeating: (7, 5, 5), count: 10) + [(7, 6, 6), (8, 16, 16), (8, 26, 26)]
        #expect(successors(polls).allSatisfy { $0 == nil })
    }

    @Test func ignoresAFollowerThatHasRestartedOrIsSilent() {
        let polls: [(UInt64, UInt64?, UInt64?)] = [
            (7, 50, 1), (7, 50, 2), (7, 50, 3), (7, 0, 4), (7, 0, nil), (7, 0, nil),
        ]
        #expect(successors(polls).allSatisfy { $0 == nil })
    }
}
