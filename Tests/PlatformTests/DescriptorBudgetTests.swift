import Glibc
import Testing

@testable import Platform

@Suite struct DescriptorBudgetTests {
    /// Opens connections of one use until the budget refuses, and returns the free descriptors.
    private func left(for use: DescriptorBudget.Use, limit: Int, files: Int) -> Int {
        var next = files
        while next < limit,
            DescriptorBudget.allows(CInt(next), for: use, limit: limit, connections: next - files)
        {
            next += 1
        }
        return limit - next
    }

    @Test(arguments: [(1024, 128), (65_536, 2048), (100, 16)])
    func eachUseLeavesItsShareOfTheReserve(_ limit: Int, _ reserve: Int) {
        #expect(left(for: .client, limit: limit, files: 20) == reserve)
        #expect(left(for: .rpc, limit: limit, files: 20) == reserve / 2)
        #expect(left(for: .peer, limit: limit, files: 20) == reserve * 3 / 8)
        #expect(left(for: .request, limit: limit, files: 20) == reserve / 4)
    }

    /// The largest holder may even claim to be a server, and still leaves room for other clients.
    @Test(arguments: [(256, 20), (1024, 20), (1024, 900), (4096, 20), (65_536, 20)])
    func oneHolderLeavesRoomForOthers(_ limit: Int, _ files: Int) {
        func allows(_ next: Int, _ use: DescriptorBudget.Use, held: Int) -> Bool {
            DescriptorBudget.allows(
                CInt(next), for: use, limit: limit, connections: next - files, held: held)
        }
        var next = files
        while allows(next, .peer, held: next - files) { next += 1 }
        #expect(allows(next, .client, held: 0) && allows(next + 1, .client, held: 1))
        #expect(next - files > (limit - files) * 2 / 5)
    }

    @Test func clientsGetHalfOfWhatManyVolumesLeave() {
        #expect(left(for: .client, limit: 1024, files: 984) == 20)
    }

    @Test func errorsNameTheLimit() {
        for (code, limit) in [(EMFILE, "ulimit -n"), (ENFILE, "fs.file-max"), (ENOSPC, "df -i")] {
            #expect(DiskError(call: "open", path: "/a", code: code).description.contains(limit))
        }
    }
}
