import BucketMessages
import ReplicaControl
import TestSupport
import Testing

@testable import Master

/// What the leader makes of gateways' reports and of the stored roster.
@Suite struct GatewayTests {
    private struct Term {
        private static let origin = ContinuousClock.now

        var gateways: Gateways
        var roster = GatewayRoster()

        init(at second: Int = 0) { gateways = Gateways(since: Self.time(second)) }

        static func time(_ second: Int) -> Gateways.Time {
            Gateways.Time(
                instant: origin + .seconds(second),
                milliseconds: (1_799_000_000 + UInt64(second)) * 1000)
        }

        /// Sends the report of the process that has started at the second `since`, and stores the roster.
        @discardableResult
        mutating func report(_ address: String, at second: Int, since: Int = 0, stops: Bool = false)
            -> UInt64?
        {
            var report = GatewayReport()
            report.instance = UInt64(since) + 1
            report.uptimeSeconds = Double(second - since)
            report.isStopping = stops
            report.requests = 10 * UInt64(second - since)
            let counts = gateways.take(
                report, from: address, hasFailedReload: false, at: Self.time(second))
            roster = GatewayRoster(gateways.rows(roster, hasBuckets: true, at: Self.time(second)))
            return counts?.requests
        }

        func states(at second: Int, hasBuckets: Bool = true) -> [String] {
            gateways.rows(roster, hasBuckets: hasBuckets, at: Self.time(second)).map {
                "\($0.address) \($0.state)"
            }
        }

        func next(at second: Int) -> Term {
            var term = Term(at: second)
            term.roster = GatewayRoster(note: roster.note)
            return term
        }
    }

    @Test func aDeadGatewayIsMissedAlsoByTheNextLeader() {
        var term = Term()
        term.report("a:1", at: 0)
        term.report("b:1", at: 10)
        #expect(term.states(at: 19) == ["a:1 up", "b:1 up"])
        #expect(term.states(at: 20) == ["a:1 unresponsive", "b:1 up"])
        term.report("b:1", at: 25)
        var next = term.next(at: 30)
        #expect(next.states(at: 31) == ["a:1 unresponsive", "b:1 awaited"])
        #expect(next.states(at: 50) == ["a:1 unresponsive", "b:1 unresponsive"])
        next.report("a:1", at: 60, since: 60)
        #expect(next.states(at: 60) == ["a:1 up", "b:1 unresponsive"])
    }

    @Test func aLateReportDoesNotUndoAStopButARestartDoes() {
        var term = Term()
        term.report("a:1", at: 5, stops: true)
        term.report("a:1", at: 6)
        #expect(term.states(at: 6) == ["a:1 stopped"])
        #expect(term.next(at: 7).states(at: 7) == ["a:1 stopped"])
        term.report("a:1", at: 8, since: 8)
        #expect(term.states(at: 8) == ["a:1 up"])
    }

    @Test func aRestartReplacesItsPredecessorButTwinsAreBothListed() {
        var term = Term()
        term.report("a:1", at: 1)
        term.report("a:1", at: 3, since: 2)
        #expect(term.states(at: 3) == ["a:1 up"])
        term.report("a:1", at: 6)
        term.report("a:1", at: 8, since: 2)
        #expect(term.states(at: 8) == ["a:1 up", "a:1 up"])
        #expect(term.roster.gateways.count == 1)
        // A silent twin may still serve, with keys that have been revoked since.
        term.report("a:1", at: 30, since: 2)
        #expect(term.states(at: 30).sorted() == ["a:1 unresponsive", "a:1 up"])
        #expect(term.roster.gateways.map(\.goneAt) == [nil])
    }

    @Test func aGoneGatewayIsListedForADayUnlessBucketsHaveNoOther() {
        var term = Term()
        term.report("a:1", at: 0)
        #expect(term.states(at: 90_000) == ["a:1 unresponsive"])
        #expect(term.states(at: 90_000, hasBuckets: false) == [])
        term.report("b:1", at: 86_000)
        #expect(term.states(at: 86_000) == ["a:1 unresponsive", "b:1 up"])
        term.report("b:1", at: 86_401)
        #expect(term.roster.gateways.map(\.address) == ["b:1"])
    }

    @Test func requestsAreCountedOnceFromEachProcess() {
        var term = Term()
        #expect([5, 10, 15].map { term.report("a:1", at: $0) } == [nil, 50, 50])
        #expect([20, 25].map { term.report("a:1", at: $0, since: 20) } == [nil, 50])
    }

    @Test func theRosterIsBoundedAndKeepsThoseThatRun() {
        var term = Term()
        for number in 0..<300 { term.report("old\(number):1", at: 0) }
        term.report("new:1", at: 100, since: 100)
        #expect(term.roster.gateways.count == GatewayRoster.limit)
        #expect(term.states(at: 100).contains("new:1 up"))
    }

    @Test func questionsAboutKeysAreBoundedAndEndWithTheirCommand() {
        let questions = (0...KeyQuestion.limit).map { _ in KeyQuestion(marks: []) }
        var open = OpenQuestions()
        open.ask(questions, at: Term.time(0).instant)
        open.ask([questions[0]], at: Term.time(2).instant)
        #expect(open.all(at: Term.time(2).instant).count == KeyQuestion.limit)
        #expect(open.all(at: Term.time(4).instant) == [questions[0]])
    }

    @Test func onlyAStoppedGatewayIsKnownToAcceptNoKey() {
        var term = Term()
        term.report("a:1", at: 0)
        term.report("b:1", at: 0, stops: true)
        term.report("c:1", at: 30)
        for (term, states) in [
            (term, [KeyAnswers.State.silent, .stopped, .unable]),
            (term.next(at: 30), [.silent, .stopped, .silent]),
        ] {
            let rows = term.gateways.rows(term.roster, hasBuckets: true, at: Term.time(31))
            #expect(rows.map { KeyAnswers($0).state } == states)
        }
    }

    @Test func aNewLeaderWaitsForTheReportsOfUnknownGateways() {
        let gateways = Term(at: 10).gateways
        #expect([15, 17].map { gateways.isComplete(at: Term.time($0)) } == [false, true])
    }

    @Test func theStoredFormStaysTheSame() throws {
        let file = try #require(Files.read(Repository.fixtures + "/buckets/gateways.json"))
        var term = Term(at: 1000)
        term.roster = GatewayRoster(note: file)
        #expect(term.states(at: 1000) == ["10.0.0.1:8333 awaited", "10.0.0.2:8333 stopped"])
        #expect(term.roster.note == Array(file.dropLast()))
    }
}
