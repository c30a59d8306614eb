import Buckets
import Locks
import Metrics

/// Limits the memory that a gateway's transfers hold, so that no caller can take all of it.
///
/// A caller may hold only a multiple of what is still free. It therefore gets much of an idle
/// gateway, and however many requests it makes, some memory is left for the next caller. Several
/// such callers would leave next to nothing, so a reserve is kept for those who hold little.
final class TransferMemory: SpareMemory {
    /// What one request holds, which returns when the request releases it.
    final class Share {
        /// The size up to which a transfer counts as small.
        private static let smallBytes: UInt64 = 64 << 10
        /// The size of a download's pieces on a busy gateway.
        private static let busyPieceBytes: UInt64 = 256 << 10
        /// How long an upload that has stored a chunk waits for the memory of the next one.
        private static let patience = Duration.seconds(10)

        private let memory: TransferMemory
        private var bytes: UInt64 = 0
        var claimant: Claimant {
            willSet { assert(bytes == 0, "memory returns to the claimant that took it") }
        }

        init(of memory: TransferMemory, for claimant: Claimant) {
            self.memory = memory
            self.claimant = claimant
        }

        deinit { giveBack(bytes) }

        /// The most bytes that a new download reads at a time, which are few once many transfers run.
        ///
        /// This takes no memory. The caller then takes this much, or one chunk or its range if that is less.
        var pieceLimit: UInt64 {
            memory.state.withLock { [claimant, limit = memory.limit] state in
                // Whole chunks are fastest, so only a gateway that begins to fill up cuts them.
                guard state.used >= State.busyMark(of: limit) else { return .max }
                let fits = state.allows(
                    Self.busyPieceBytes, to: claimant, of: limit, isFavored: false)
                return fits ? Self.busyPieceBytes : Self.smallBytes
            }
        }

        /// Takes memory, or refuses the request at once.
        func take(_ count: UInt64) throws {
            guard takeIfFree(count, isFavored: bytes + count <= Self.smallBytes) else {
                throw memory.refusal()
            }
        }

        /// Takes memory for an upload that has stored chunks already, all of which a refusal would waste.
        func takePatiently(_ count: UInt64) async throws {
            let deadline = ContinuousClock.now + Self.patience
            while !takeIfFree(count, isFavored: true) {
                guard .now < deadline, (try? await Task.sleep(for: .milliseconds(20))) != nil else {
                    throw memory.refusal()
                }
            }
        }

        func giveBack(_ count: UInt64) {
            guard count > 0 else { return }
            bytes -= count
            memory.state.withLock { [claimant] in $0.add(-Int64(count), for: claimant) }
        }

        private func takeIfFree(_ count: UInt64, isFavored: Bool) -> Bool {
            guard count > 0 else { return true }
            let isTaken = memory.state.withLock { [claimant, limit = memory.limit] state in
                guard state.allows(count, to: claimant, of: limit, isFavored: isFavored) else {
                    return false
                }
                state.add(Int64(count), for: claimant)
                return true
            }
            if isTaken { bytes += count }
            return isTaken
        }
    }

    private struct State {
        // Each weight is the multiple of the free memory that one holder may have.
        /// One address of a public group gets half of an idle gateway, apart from the reserve.
        private static let addressWeight: UInt64 = 1
        /// A public group gets three quarters.
        private static let publicWeight: UInt64 = 3
        /// The clients that have a key get fifteen sixteenths.
        private static let keyWeight: UInt64 = 15
        /// Small transfers and uploads under way get more, so that large new ones cannot stop them.
        private static let favor: UInt64 = 4
        /// The least that a group may take from the reserve, which is enough for one chunk.
        private static let leastAllowance: UInt64 = 2 << 20

        private(set) var used: UInt64 = 0
        private var uploads = UploadWindow()
        private var groups: [Claimant.Group: UInt64] = [:]
        private var addresses: [Claimant: UInt64] = [:]

        /// Returns whether a caller may take `count` more bytes; this is the whole policy.
        func allows(_ count: UInt64, to claimant: Claimant, of limit: UInt64, isFavored: Bool)
            -> Bool
        {
            guard used + count <= limit else { return false }
            let reserve = limit / 8
            let ofGroup = groups[claimant.group, default: 0] + count
            // The reserve serves four groups that hold little, whatever their addresses hold.
            if ofGroup <= max(reserve / 4, Self.leastAllowance) { return true }
            guard used + count <= limit - reserve else { return false }
            let room = (limit - reserve - used - count) * (isFavored ? Self.favor : 1)
            guard claimant.isPublic else { return ofGroup <= room * Self.keyWeight }
            return ofGroup <= room * Self.publicWeight
                && addresses[claimant, default: 0] + count <= room * Self.addressWeight
        }

        /// Returns the use from which a gateway counts as busy.
        static func busyMark(of limit: UInt64) -> UInt64 { limit / 8 }

        /// Takes memory that belongs to no caller, but never so much that the gateway becomes busy.
        mutating func lend(_ count: UInt64, to direction: MemoryLoan.Direction, of limit: UInt64)
            -> Bool
        {
            guard used + count < Self.busyMark(of: limit), direction == .download || uploads.admit()
            else { return false }
            used += count
            return true
        }

        mutating func takeBack(
            _ count: UInt64, from direction: MemoryLoan.Direction, after time: Duration
        ) {
            used -= count
            if direction == .upload { uploads.end(after: time) }
        }

        mutating func add(_ change: Int64, for claimant: Claimant) {
            func changed(_ bytes: UInt64?) -> UInt64? {
                let sum = UInt64(Int64(bytes ?? 0) + change)
                return sum > 0 ? sum : nil
            }
            used = changed(used) ?? 0
            groups[claimant.group] = changed(groups[claimant.group])
            if claimant.isPublic { addresses[claimant] = changed(addresses[claimant]) }
        }
    }

    private let limit: UInt64
    private let state = Mutex(State())
    private let refusals = Atomic<UInt64>(0)

    init(limit: UInt64) { self.limit = limit }

    var used: UInt64 { state.withLock { $0.used } }

    func lend(_ bytes: UInt64, to direction: MemoryLoan.Direction) -> MemoryLoan? {
        guard state.withLock({ $0.lend(bytes, to: direction, of: limit) }) else { return nil }
        let start = ContinuousClock.now
        return MemoryLoan {
            self.state.withLock { $0.takeBack(bytes, from: direction, after: .now - start) }
        }
    }

    private func refusal() -> S3Error {
        refusals.add(1, ordering: .relaxed)
        return S3Error(
            .slowDown,
            "this caller's transfers have used their share of the gateway's -transferMemoryMB")
    }

    func write(to text: inout MetricsText) {
        text.gauge("weed_s3_transfer_bytes", "Memory that the gateway's transfers hold.") {
            $0.add(used)
        }
        text.gauge("weed_s3_transfer_limit_bytes", "The most memory that they may hold.") {
            $0.add(limit)
        }
        text.counter("weed_s3_transfers_refused_total", "Requests that found no memory.") {
            $0.add(refusals.load(ordering: .relaxed))
        }
    }
}
