import Testing

@testable import Raft

/// Scenarios as scripts; see ``Script``.
@Suite struct ScenarioTests {
    private func play(_ text: String) throws {
        for failure in try Script(text).failures { Issue.record("\(failure)") }
    }

    // MARK: Elections

    @Test func theFirstElectionOfThree() throws {
        try play(
            """
            nodes 1 2 3
            start
            timeout 2
            drain
            expect 2 leader term 2 commit 2 leads 2
            expect 1 follower term 2 leads 2 vote 2 applied 2
            expect 3 follower term 2 applied 2
            expect same 1 2 3
            """)
    }

    @Test func aPreVoteLeavesNoTrace() throws {
        try play(
            """
            nodes 1 2 3
            start
            lose vote
            timeout 1
            expect 1 preCandidate term 1
            drain                      # two grants, then a candidacy that nobody hears of
            expect 1 candidate term 2 vote 1
            expect 2 follower term 1 vote 0 sent preVoteReply
            expect 3 follower term 1 vote 0
            """)
    }

    /// One that asks for votes and hears no answer would otherwise hold up all others for ever.
    @Test func aPreVotePutsOffNoElection() throws {
        var script = try Script(
            """
            nodes 1 2 3
            start
            lose preVoteReply
            """)
        let deadline = script.net[2].core?.electionDeadline
        script.net.now = max(script.net.now, script.net[1].core?.electionDeadline ?? 0)
        script.net.tick(1)
        script.net.drain()
        #expect(script.net[2].sent.contains { Net.name(of: $0.body) == "preVoteReply" })
        #expect(script.net[2].core?.electionDeadline == deadline)
    }

    @Test func aReturningNodeDoesNotDepose() throws {
        try play(
            """
            nodes 1 2 3
            start
            timeout 1
            drain
            isolate 3
            run 3000                   # it asks again and again, its term stays
            expect 3 term 2
            heal
            run 1000
            expect 1 leader term 2
            expect 3 follower leads 1
            """)
    }

    @Test func aNodeStuckInAHigherTermIsFreed() throws {
        try play(
            """
            nodes 1 2 3
            start 1 2
            timeout 1
            drain
            expect 1 leader term 2
            hard 3 term 9
            start 3
            run 1500                   # the leader's heartbeats are answered with term 9
            expect some leader
            expect 1 term 10
            expect 2 term 10
            expect 3 term 10
            expect same 1 2 3
            """)
    }

    @Test func mixedTermsStillElect() throws {
        try play(
            """
            nodes 1 2 3
            log 1: 1 2 2
            hard 1 term 2
            log 2: 1 2
            hard 2 term 5
            start 1 2                  # the third is gone; only 1 may win, its term is behind
            run 3000
            expect 1 leader
            expect same 1 2
            """)
    }

    @Test func anIsolatedLeaderStops() throws {
        try play(
            """
            nodes 1 2 3
            start
            timeout 1
            drain
            run 100
            expect 1 leader
            isolate 1
            run 160
            expect 1 leader
            run 160
            expect 1 not leader
            propose 1 refused notLeader
            """)
    }

    @Test func learnersDoNotKeepALeader() throws {
        try play(
            """
            nodes 1 2 3
            blank 4
            start
            timeout 1
            drain
            add 1 4
            run 100
            expect 1 members 1 2 3 4?
            cut 1 2
            cut 1 3
            run 320                    # only the learner is left
            expect 1 not leader
            """)
    }

    @Test func votesFollowTermBeforeIndex() throws {
        try play(
            """
            nodes 1 2 3
            log 1: 1 1 1 1 1 1
            log 2: 1 2
            start 1 2
            hold 2
            timeout 1
            drain
            expect 1 not leader        # longer, but of an older term
            release 2
            run 2000
            expect 2 leader
            expect 1 terms 1 2 3
            """)
    }

    @Test func anElectionFollowsQuicklyWhenTheLeaderIsGone() throws {
        try play(
            """
            nodes 1 2 3
            start
            timeout 1
            drain
            run 100
            crash 1
            gone 2 1
            gone 3 1
            run 110
            expect some leader
            expect 2 term 3
            """)
    }

    @Test func aRestartedNodeHoldsItsVote() throws {
        try play(
            """
            nodes 1 2 3
            start
            timeout 1
            drain
            run 100
            crash 2
            restart 2
            crash 1
            gone 3 1
            timeout 3                  # 2 may have promised the leader not to vote
            drain
            expect 3 preCandidate term 2
            run 1000
            expect some leader
            expect 2 term 3
            """)
    }

    @Test func theVoteSurvivesARestart() throws {
        try play(
            """
            nodes 1 2 3
            start
            timeout 1
            lose voteReply
            drain
            expect 2 term 2 vote 1
            crash 2
            restart 2
            expect 2 term 2 vote 1
            """)
    }

    @Test func nothingIsSaidBeforeItIsDurable() throws {
        try play(
            """
            nodes 1 2 3
            start
            hold 1
            hold 2
            hold 3
            timeout 1
            drain
            expect 1 candidate not sent vote
            write 1
            expect 1 sent vote candidate
            drain
            expect 2 vote 1 not sent voteReply
            write 2
            drain
            expect 1 leader last 2 durable 1
            expect 2 last 2 not sent appended
            write 2
            drain
            expect 1 commit 0          # two hold it, but the leader's own disk is behind
            write 1
            expect 1 commit 2 applied 2
            """)
    }

    // MARK: One node

    @Test func aLoneVoterWaitsForItsDisk() throws {
        try play(
            """
            nodes 1
            start
            expect 1 leader term 2 commit 2
            hold 1
            propose 1
            expect 1 last 3 commit 2
            crash 1                    # was not written, was not acknowledged
            release 1
            restart 1
            expect 1 leader term 3 terms 1 2 3
            """)
    }

    @Test func aPauseCountsAsOneTick() throws {
        try play(
            """
            nodes 1 2 3
            start
            timeout 1
            drain
            run 100
            wait 2000
            pause 1
            tick 1
            expect 1 leader
            drain
            wait 2000
            pause 2
            tick 2
            expect 2 follower
            """)
    }
}
