import Glibc
import Testing

@testable import Volume

@Suite struct RemovalWatchTests {
    @Test func aFailureNamesItsCause() {
        let failure = #expect(throws: RemovalWatch.Failure.self) { try RemovalWatch("/nowhere") }
        #expect(
            failure?.description
                == "cannot watch /nowhere, so a removed data file is noticed later: No such file or directory"
        )
        let limit = RemovalWatch.Failure(directory: "/data", code: EMFILE)
        #expect(limit.description.contains("fs.inotify.max_user_instances"))
    }
}
