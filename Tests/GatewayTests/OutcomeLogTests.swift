import BucketMessages
import Model
import Testing

@testable import Gateway

/// Which failures of clients a gateway still reports.
@Suite struct OutcomeLogTests {
    private struct Client {
        var log = OutcomeLog()
        var now = ContinuousClock.now

        /// Gets these responses, a tenth of a second apart.
        mutating func meet(_ statuses: [Int], in name: String = "pics") throws {
            let bucket = try #require(BucketName(name))
            for status in statuses {
                now += .milliseconds(100)
                let time = now
                log.note(status, in: bucket, since: time, at: time)
            }
        }

        var standing: [String] {
            log.summary(at: now).failures.map { "\($0.bucket) \($0.count) \($0.status)" }
        }
    }

    @Test func oneSuccessDisprovesAnOutageOfItsBucketOnly() throws {
        var client = Client()
        try client.meet([200, 503, 507])
        try client.meet([200, 200], in: "other")
        #expect(client.standing == ["pics 2 507"])
        let revision = client.log.revision
        try client.meet([200])
        #expect(client.standing.isEmpty && client.log.revision != revision)
    }

    @Test func failuresBetweenSuccessesStandUntilALongerRun() throws {
        var client = Client()
        try client.meet([500, 200, 200, 500, 200, 200])
        #expect(client.standing == ["pics 2 500"])
        try client.meet(Array(repeating: 200, count: 5))
        #expect(client.standing.isEmpty)
    }

    @Test func aClientsMistakeProvesNothing() throws {
        var client = Client()
        try client.meet([403, 404, 501])
        #expect(client.standing.isEmpty)
        #expect(client.log.summary(at: client.now).secondsSinceSuccess == nil)
        try client.meet([503, 403, 404])
        #expect(client.standing == ["pics 1 503"])
    }

    @Test func aRequestThatHangsIsReportedUntilALaterOneSucceeds() throws {
        var client = Client()
        try client.meet([200, 404])
        let start = client.now
        let ticket = client.log.begin(expectedIn: start..<start + .seconds(3))
        #expect(client.log.wait(at: start + .seconds(2)) == nil)
        #expect(client.log.summary(at: start + .seconds(4)).secondsWaiting == 4)
        var ended = client
        ended.log.end(ticket)
        #expect(ended.log.wait(at: start + .seconds(4)) == nil)
        try client.meet([200])
        #expect(client.log.wait(at: start + .seconds(4)) == nil)
    }

    @Test func theMemoryIsBounded() throws {
        var client = Client()
        for number in 0...OutcomeLog.bucketLimit { try client.meet([503], in: "bucket\(number)") }
        #expect(client.standing.count == GatewayReport.listLimit)
        #expect(client.standing.first == "bucket\(OutcomeLog.bucketLimit) 1 503")
        client.now += OutcomeLog.memory
        #expect(client.standing.isEmpty)
    }
}
