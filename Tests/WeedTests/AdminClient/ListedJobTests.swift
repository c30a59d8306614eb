import AdminDocuments
import ClusterClient
import FoundationEssentials
import Testing

@testable import AdminClient

@Suite struct ListedJobTests {
    private func job(_ fields: String) throws -> ListedJob {
        let text = #"{"id":1,"volume":7,"asked":100,"bytes":0,"copied":0,\#(fields)}"#
        return try JSONDecoder().decode(ListedJob.self, from: Data(text.utf8))
    }

    @Test func `a job that a new leader starts in the same second is another job`() throws {
        let submitted = try job(#""kind":"decode","state":"waiting","requested":true"#)
        let finished = try job(#""kind":"decode","state":"done","requested":true"#)
        let undoing = try job(#""kind":"rebase","state":"done","requested":false"#)
        #expect(submitted.isSame(as: finished))
        #expect(!submitted.isSame(as: undoing))
    }
}
