import Needles
import RPC
import Testing

@testable import Volume

@Suite struct ToolGuardTests {
    @Test func theIndexWidthIsNeverGuessed() throws {
        #expect(try ToolGuard.width(among: [.five, nil, .five]) == .five)
        #expect(try ToolGuard.width(among: [nil, .four]) == .four)
        for evidence: [OffsetWidth?] in [[], [nil], [.four, .five]] {
            let error = #expect(throws: RPCError.self) { try ToolGuard.width(among: evidence) }
            #expect(error?.message.contains("-offsetBytes") == true)
        }
    }
}
