import Locks
import Log
import Testing

@testable import Gateway

@Suite struct FailureLogTests {
    @Test func strangersAndRepeatsCannotHideASignedRefusal() throws {
        let request = try S3Call.parsing("PUT /pics/a?secret").http
        let lines = Mutex<[String]>([])
        let log = FailureLog(Logger { line in lines.withLock { $0.append(line) } })
        let app = Identity(name: "app", grants: [])
        for number in 0..<100 {
            log.note(.notImplemented("feature \(number)"), of: request, by: nil)
            log.note(.notImplemented("tags"), of: request, by: app)
            log.note(S3Error(.accessDenied, "no"), of: request, by: app)
        }
        log.note(.notImplemented("versioning"), of: request, by: app)
        let all = lines.withLock { $0 }
        #expect(all.count == 22)
        let last = try #require(all.last)
        for part in ["versioning", "/pics/a", "PUT", "app", "omittedBefore"] {
            #expect(last.contains(part))
        }
        #expect(!last.contains("secret"))
    }
}
