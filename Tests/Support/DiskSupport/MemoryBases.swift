import Model
import Needles
import Locks

/// Keeps the bases of thin replicas in memory, in place of shards.
final class MemoryBases: Sendable {
    struct State {
        var bases: [(encoding: Encoding, bytes: [UInt8])] = []
        var isUnreachable = false
        /// The bytes of every base that are beyond repair.
        var lost: Range<UInt64> = 0..<0
        var hasWrongParity = false
        var reads = 0
    }

    let state = Mutex(State())

    var provider: BaseProvider { { Source(owner: self, id: $1.id) } }
    var encodings: [Encoding] { state.withLock { $0.bases.map(\.encoding) } }
    /// The number of reads so far, including those that failed.
    var reads: Int { state.withLock { $0.reads } }

    var isUnreachable: Bool {
        get { state.withLock { $0.isUnreachable } }
        set { state.withLock { $0.isUnreachable = newValue } }
    }

    /// Stores the data file of a full replica as a new base.
    func encode(_ volume: Volume, startedAt: UInt64? = nil) throws -> Encoding {
        let snapshot = try volume.snapshotForBase()
        return add(
            try snapshot.read(at: 0, count: Int(snapshot.length)),
            startedAt: startedAt ?? volume.lastAppend + 1)
    }

    @discardableResult
    func add(_ bytes: [UInt8], startedAt: UInt64) -> Encoding {
        state.withLock { state in
            var encoding = Encoding(
                id: UInt64(state.bases.count + 1), ratio: .standard, startedAt: startedAt)
            encoding.baseSize = UInt64(bytes.count)
            encoding.blockSize = 256
            encoding.pageSize = 64
            encoding.checksums = Array(1...14)
            state.bases.append((encoding, bytes))
            return encoding
        }
    }

    private struct Source: BaseSource {
        let owner: MemoryBases
        let id: EncodingID

        func read(into buffer: UnsafeMutableRawBufferPointer, at offset: UInt64) throws(BaseError) {
            let state = owner.state.withLock { state in
                state.reads += 1
                return state
            }
            if state.isUnreachable { throw .unreachable("no holder answers") }
            if state.lost.overlaps(offset..<offset + UInt64(buffer.count)) {
                throw .damaged("too few intact shards")
            }
            let part = state.bases[Int(id) - 1].bytes[Int(offset)..<Int(offset) + buffer.count]
            unsafe part.withUnsafeBytes { unsafe buffer.copyMemory(from: $0) }
        }

        func verify(isCancelled: () -> Bool) throws(BaseError) {
            if owner.state.withLock({ $0.hasWrongParity }) { throw .damaged("wrong parity") }
        }
    }
}

extension Volume {
    /// Prepares and commits a rebase; returns the number of files that were given up.
    @discardableResult
    func rebase(to target: Encoding?, acceptsLoss: Bool = false) throws(NeedleError) -> UInt64 {
        var request = RebaseRequest(to: target)
        request.acceptsLoss = acceptsLoss
        return try prepareRebase(request).commit()
    }
}
