import Buckets
import Bytes
import Sockets
import Testing

@testable import Gateway

/// How the callers of a gateway share the memory for transfers.
@Suite struct TransferMemoryTests {
    private static let megabyte: UInt64 = 1 << 20

    private let memory = TransferMemory(limit: 1024 * megabyte)

    private func share(_ group: Claimant.Group, _ address: String = "192.0.2.1")
        -> TransferMemory.Share
    {
        TransferMemory.Share(of: memory, for: Claimant(group: group, address: IPAddress(address)))
    }

    /// Begins transfers of one size until one is refused.
    private func exhaust(
        _ group: Claimant.Group, _ address: String = "192.0.2.1", size: UInt64 = megabyte
    ) -> [TransferMemory.Share] {
        var held: [TransferMemory.Share] = []
        while case let next = share(group, address), (try? next.take(size)) != nil {
            held.append(next)
        }
        return held
    }

    @Test func eachKindOfCallerGetsItsShareAndAllOfItReturns() {
        #expect(exhaust(.anonymous).count == 448)
        #expect(exhaust(.presigned(1)).count == 448)
        #expect((1...9).flatMap { exhaust(.anonymous, "192.0.2.\($0)") }.count == 672)
        #expect(exhaust(.signed(1)).count == 840)
        #expect(memory.used == 0)
    }

    @Test func loansEndBeforeTheGatewayIsBusyAndReturnByThemselves() {
        func borrowAll(_ direction: MemoryLoan.Direction) -> [MemoryLoan] {
            (0..<1024).compactMap { _ in memory.lend(2 * Self.megabyte, to: direction) }
        }
        // Each round of quick returns doubles the window of uploads.
        #expect((0..<4).map { _ in borrowAll(.upload).count } == [2, 4, 8, 12])
        do {
            let uploads = borrowAll(.upload)
            let downloads = borrowAll(.download)
            #expect([uploads.count, downloads.count] == [12, 51])
            #expect(share(.signed(1)).pieceLimit == .max)
            withExtendedLifetime((uploads, downloads)) {}
        }
        #expect(memory.used == 0)
        let held = exhaust(.anonymous)
        #expect(borrowAll(.upload).isEmpty)
        withExtendedLifetime(held) {}
    }

    @Test func slowChunksNarrowTheWindowOfUploadsUntilOneIsQuick() {
        var window = UploadWindow()
        func round(taking time: Duration) -> Int {
            let count = (0..<100).count { _ in window.admit() }
            for _ in 0..<count { window.end(after: time) }
            return count
        }
        let sizes = [0, 0, 0, 1500, 3000, 3000, 0, 0].map { round(taking: .milliseconds($0)) }
        #expect(sizes == [2, 4, 8, 12, 12, 1, 1, 2])
    }

    @Test func callersWhoTakeAllTheyCanLeaveRoomForEveryoneElse() throws {
        let held = [Claimant.Group.anonymous, .presigned(1), .signed(2), .signed(3)].flatMap {
            group in
            (1...9).flatMap {
                exhaust(group, "192.0.2.\($0)") + exhaust(group, "192.0.2.\($0)", size: 64 << 10)
            }
        }
        try share(.presigned(2)).take(2 * Self.megabyte)
        try share(.signed(1)).take(4 * Self.megabyte)
        withExtendedLifetime(held) {}
    }

    @Test func aCallerWithoutRoomForLargePiecesStillDownloadsInSmallOnes() throws {
        #expect(share(.anonymous).pieceLimit == .max)
        let held = exhaust(.anonymous, size: 256 << 10)
        #expect(share(.anonymous, "192.0.2.2").pieceLimit == 256 << 10)
        let late = share(.anonymous)
        #expect(late.pieceLimit == 64 << 10)
        try late.take(late.pieceLimit)
        withExtendedLifetime(held) {}
    }

    /// Sends pieces of the given sizes, and notes the memory in use whenever the next one is awaited.
    private final class Sender: RawBody {
        private var sizes: ArraySlice<Int>
        private let memory: TransferMemory
        private(set) var used: [UInt64] = []

        init(_ sizes: [Int], _ memory: TransferMemory) {
            self.sizes = sizes[...]
            self.memory = memory
        }

        func next() -> ByteBuffer? {
            used.append(memory.used)
            return sizes.popFirst().map { ByteBuffer(bytes: [UInt8](repeating: 7, count: $0)) }
        }
    }

    @Test func anUploadHoldsMemoryOnlyForTheBytesThatHaveArrived() async throws {
        let call = try S3Call.parsing("PUT /pics/a", ["Content-Length: 9000000"])
        let chunk = 2 << 20
        let sender = Sender([1, 2, 1000, 300_000, chunk - 301_003, 10, 10], memory)
        let body = try CheckedBody(
            sender, of: call, nil, limit: .max, in: share(.anonymous))
        #expect(try await body.read(chunk).readableBytes == chunk)
        #expect(memory.used == chunk)
        #expect(try await body.read(chunk).readableBytes == 20)
        #expect(sender.used == [0, 1, 4, 1024, 512 << 10, 0, 16, 32])
    }

    /// Sends the beginning of a form, and notes the memory in use while the rest is awaited.
    private final class StalledForm: RawBody {
        private var beginning: ByteBuffer? = ByteBuffer(
            string: "--b\r\nContent-Disposition: form-data; name=\"key\"\r\n\r\n"
                + String(repeating: "a", count: 10_000))
        private let memory: TransferMemory
        private(set) var used: UInt64 = 0

        init(_ memory: TransferMemory) { self.memory = memory }

        func next() -> ByteBuffer? {
            used = memory.used
            return beginning.take()
        }
    }

    @Test func theFieldsOfAnUnfinishedFormCount() async {
        let form = StalledForm(memory)
        _ = try? await FormBody(
            form, type: "multipart/form-data; boundary=b", waitingIn: share(.anonymous))
        #expect(form.used >= 10_000 && memory.used == 0)
    }
}
