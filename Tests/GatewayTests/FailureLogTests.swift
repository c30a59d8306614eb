import BucketMessages
import Bytes
import Locks
import Log
import Testing

@testable import Gateway

@Suite struct FailureLogTests {
    private struct Unexpected: Error, CustomStringConvertible { let description: String }

    @Test(
        arguments: [nil, .full, .failed, .unavailable, .unknown, .standby, .oldServer]
            as [BucketError.Kind?])
    func onlyTheLogNamesServersAndPaths(kind: BucketError.Kind?) throws {
        let text = "192.0.2.1:8080: /mnt/disk1"
        let cause: any Error = kind.map { BucketError($0, text) } ?? Unexpected(description: text)
        let error = S3Error(cause)
        let document = String(buffer: XMLWriter.document("Error") { error.write(to: &$0) })
        #expect(!document.contains("192.0.2.1") && !document.contains("/mnt"))
        #expect(document.contains("the gateway's log"))
        let lines = Mutex<[String]>([])
        let log = FailureLog(Logger { line in lines.withLock { $0.append(line) } })
        log.note(error, of: try S3Call.parsing("PUT /pics/a").http, by: nil)
        #expect(lines.withLock { $0 }.first?.contains(text) == true)
    }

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
