import Testing

@Suite struct MembershipScenarioTests {
    private func play(_ text: String) throws {
        for failure in try Script(text).failures { Issue.record("\(failure)") }
    }

    @Test func aLearnerJoinsAndIsPromoted() throws {
        try play(
            """
            nodes 1
            blank 2
            start
            expect 1 leader
            promote 1 2 refused learner
            lose appended
            add 1 2
            expect 1 members 1 2?
            promote 1 2 refused commit
            run 200
            expect 1 commit 3          # a learner is not waited for
            lose nothing
            run 200
            expect 2 follower commit 3 leads 1 members 1 2?
            timeout 2
            expect 2 follower          # it does not campaign
            run 100
            promote 1 2
            drain
            expect 1 members 1 2
            expect 1 commit 4
            add 1 2 refused already
            """)
    }

    @Test func oneChangeAtATimeAndNoneBeforeTheOwnEntry() throws {
        try play(
            """
            nodes 1 2 3
            blank 4
            blank 5
            start
            lose append
            timeout 1
            drain
            expect 1 leader commit 0
            add 1 4 refused changeUnderWay
            lose nothing
            run 100
            add 1 4
            add 1 5 refused changeUnderWay
            transfer 1 2 refused changeUnderWay
            run 100
            add 1 5
            run 100
            expect 1 members 1 2 3 4? 5?
            remove 1 9 refused member
            readdress 1 2 3
            run 100
            readdress 1 2 3 refused newer
            readdress 1 3 1            # to where 2 is on record: counts more than 2's
            run 100
            readdress 1 3 4 refused newer
            readdress 1 3 5
            """)
    }

    /// The bug of 2015 (Ongaro, raft-dev): two leaders change one membership and their quorums do
    /// not meet: {1 4 5} of {1 2 3 4 5} and {2 3} of {2 3 4}.
    @Test func theBugOfSingleServerChanges() throws {
        try play(
            """
            nodes 1 2 3 4
            blank 5
            start
            timeout 1
            drain
            run 100
            add 1 5
            run 100
            cut 1 2
            cut 1 3
            cut 1 4
            cut 5 2
            cut 5 3
            promote 1 5
            drain
            expect 5 members 1 2 3 4 5
            wait 310
            lose append
            timeout 2
            drain
            expect 2 leader term 3
            remove 2 1 refused changeUnderWay
            lose nothing
            cut 2 4
            run 100                    # 2 and 3 hold the empty entry: no quorum of four
            remove 2 1 refused changeUnderWay
            heal
            run 3000
            expect some leader
            expect same 1 2 3 4 5
            """)
    }

    @Test func aChangeThatIsLostIsTakenBack() throws {
        try play(
            """
            nodes 1 2 3
            blank 4
            start
            timeout 1
            drain
            run 100
            isolate 1
            add 1 4
            expect 1 members 1 2 3 4?
            wait 400
            timeout 2
            drain
            expect 2 leader
            heal
            run 100
            expect 1 follower leads 2 members 1 2 3
            """)
    }

    /// Found by the simulation: the voters that are left cannot do without the learner, which had
    /// more of the log than the one that counts it as a voter.
    @Test func aLearnerThatHoldsMostHelpsOut() throws {
        try play(
            """
            nodes 1 2 3
            blank 4
            start
            timeout 1
            drain
            run 100
            add 1 4
            run 100
            expect 4 members 1 2 3 4?
            isolate 1
            promote 1 4
            expect 1 members 1 2 3 4
            run 20
            crash 1
            heal
            wait 700
            lose append
            timeout 3
            drain
            expect 3 leader
            cut 3 2
            lose nothing
            run 150                    # the learner alone hears of the new term
            crash 3                    # and its disk is lost
            restart 1
            run 3000
            expect some leader
            expect 4 not leader
            propose 1
            """)
    }

    @Test func aRemovedNodeIsToldAndRests() throws {
        try play(
            """
            nodes 1 2 3
            start
            timeout 1
            drain
            run 100
            remove 1 3
            run 50
            expect 3 removed follower
            timeout 3
            expect 3 follower
            expect 1 leader members 1 2
            """)
    }

    @Test func aRemovedNodeThatWasAwayIsToldWhenItAsks() throws {
        try play(
            """
            nodes 1 2 3
            start
            timeout 1
            drain
            run 100
            isolate 3
            remove 1 3
            run 800
            expect 1 leader commit 3
            expect 3 not removed
            heal
            run 1500
            expect 3 removed
            expect 1 leader term 2
            """)
    }

    @Test func aLeaderRemovesItself() throws {
        try play(
            """
            nodes 1 2 3
            start
            timeout 1
            drain
            run 100
            remove 1 1
            expect 1 leader members 2 3
            run 50
            expect 1 follower removed
            expect some leader
            expect 2 members 2 3
            """)
    }

    @Test func theLastVoterStays() throws {
        try play(
            """
            nodes 1 2
            start
            timeout 1
            drain
            run 100
            remove 1 1
            run 50
            expect 2 leader members 2
            remove 2 2 refused last
            """)
    }

    /// The removal of the leader reached only itself and one other: without either of them
    /// campaigning nobody could lead (both hold more than the rest).
    @Test func aNodeOutsideAnUncommittedMembershipMayCampaign() throws {
        try play(
            """
            nodes 1 2
            start
            timeout 1
            drain
            run 100
            isolate 1
            remove 1 1                 # in its log only; {2} is what counts for it
            crash 1
            heal
            restart 1
            expect 1 members 2
            run 2500                   # 2 lacks the entry and cannot win against 1's longer log
            expect 2 members 2
            expect 2 leader
            expect 1 removed
            """)
    }

    // MARK: Handing over

    @Test func leadershipIsHandedOver() throws {
        try play(
            """
            nodes 1 2 3
            start
            timeout 1
            drain
            run 100
            expect 2 not handover
            transfer 1 3
            propose 1 refused transferring
            drain
            expect 3 leader term 3 handover
            expect 1 follower leads 3 handover
            expect 2 handover
            transfer 3
            drain
            expect 3 follower
            expect some leader
            """)
    }

    @Test func theSuccessorIsKnownBeforeItLeads() throws {
        try play(
            """
            nodes 1 2 3
            start
            timeout 1
            drain
            run 100
            expect 2 leads 1 successor 0
            lose append heartbeat      # nobody hears that 3 has won
            transfer 1 3
            drain
            expect 3 leader term 3 successor 0
            expect 1 leads 0 successor 3
            expect 2 leads 0 successor 3
            lose nothing
            run 100
            expect 1 leads 3 successor 0
            expect 2 leads 3 successor 0
            crash 3
            run 3000                   # no handover: any candidate may lose
            expect some leader
            expect 1 not handover successor 0
            expect 2 not handover successor 0
            """)
    }

    @Test func aHandingOverThatFailsEnds() throws {
        try play(
            """
            nodes 1 2 3
            start
            timeout 1
            drain
            run 100
            lose timeoutNow
            transfer 1 3
            run 290
            propose 1 refused transferring
            run 30
            propose 1
            run 100
            expect 1 leader
            """)
    }

    @Test func leadershipIsNotHandedToTheUnfit() throws {
        try play(
            """
            nodes 1 2 3
            blank 4
            start
            timeout 1
            drain
            run 100
            add 1 4
            run 100
            transfer 1 4 refused voter
            transfer 1 1 refused voter
            isolate 3
            run 320
            transfer 1 3 refused unreachable
            transfer 2 1 refused notLeader
            """)
    }
}
