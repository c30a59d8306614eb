import Log
import Model
import Testing

@testable import Volume

@Suite("What reads are told and tell")
struct ReadContextTests {
    @Test("a damaged file is told of once, until very many are")
    func failuresAreToldOnce() {
        let logger = Logger.silent
        let log = ReadFailureLog(logger)
        let error = ContentEndedEarly(offset: 1)
        let file = { (key: Int) in FileID(volume: 3, key: UInt64(key), cookie: 1) }
        #expect(log.report(file(0), error))
        #expect(!log.report(file(0), error))
        for key in 1...ReadFailureLog.maxRemembered { #expect(log.report(file(key), error)) }
        #expect(log.report(file(0), error))
    }

    @Test("parameters of a read")
    func query() {
        let none = ReadQuery([])
        #expect(!none.includesDeleted && !none.wantsManifest && !none.isProxied)
        let all = ReadQuery([
            ("readDeleted", "true"), ("cm", "false"), ("proxied", "true"),
            ("readDeleted", "false"),
        ])
        #expect(all.includesDeleted && all.wantsManifest && all.isProxied)
        #expect(!ReadQuery([("readDeleted", "1"), ("cm", "0")]).includesDeleted)
    }
}
