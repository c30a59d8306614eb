import Locks
import Model
import Needles

/// Judges by small reads whether a base's objects can be read.
///
/// A listing only chooses what to read: stores list objects that they refuse to deliver, list new ones
/// late, and list restored ones as archived.
final class TierSampler: Sendable {
    /// The bytes that are read at the end of a part, which also confirms its size.
    private static let sampleBytes = 8

    private struct State {
        /// The part that is read next in rotation.
        var turn: UInt64
        /// The part whose last sample has failed, which every check reads until it succeeds.
        var failed: UInt64?
        /// The parts that the listing doubts, but that have been read since.
        var cleared: Set<UInt64> = []
        /// An announced expiry, until the same part is read without one.
        var expiry: (part: UInt64, text: String)?
        var listingError: TierError?
    }

    private let encoding: Encoding
    private let folder: TierFolder
    private let state: Mutex<State>

    /// Creates a sampler; a random `firstTurn` makes the rotation reach all parts despite restarts.
    init(_ encoding: Encoding, in folder: TierFolder, firstTurn: UInt64) {
        self.encoding = encoding
        self.folder = folder
        state = Mutex(State(turn: firstTurn % encoding.partCount))
    }

    var failedPart: UInt64? { state.withLock { $0.failed } }

    var warning: String? {
        state.withLock { state in
            state.expiry?.text
                ?? state.listingError.map {
                    "its objects cannot be listed, so a loss may go unnoticed: \($0)"
                }
        }
    }

    /// Records what the store has said with any read of a part.
    func note(_ facts: TierFacts, of part: UInt64) {
        state.withLock { state in
            guard (state.expiry?.part ?? part) == part else { return }
            state.expiry = facts.expiry.map { (part, $0) }
        }
    }

    /// Lists the parts, and reads from those in doubt, or else from the next one.
    ///
    /// A job may delete other copies afterwards, so it relies on no earlier read.
    func check(in store: any TierStore, isForJob: Bool, isCancelled: () -> Bool) throws(BaseError) {
        var doubted = Set(0..<encoding.partCount)
        var listingError: TierError?
        do {
            doubted.subtract(try store.parts(of: encoding, in: folder) { !$0.isArchived })
        } catch {
            listingError = error
            if !isForJob { doubted = [] }
        }
        for part in choose(doubted, isForJob: isForJob) {
            if isCancelled() { throw .unreachable("the check of the objects was stopped") }
            do {
                try sample(part, in: store)
            } catch {
                state.withLock { state in
                    state.failed = part
                    state.listingError = nil
                }
                throw BaseError(error, of: folder.key(ofPart: part))
            }
        }
        state.withLock { state in
            state.failed = nil
            state.cleared = doubted
            state.listingError = listingError
        }
    }

    private func choose(_ doubted: Set<UInt64>, isForJob: Bool) -> [UInt64] {
        state.withLock { state in
            var parts = isForJob ? doubted : doubted.subtracting(state.cleared)
            parts.formUnion([state.failed, state.expiry?.part].compactMap(\.self))
            // A check ends at its first failure, so the likeliest one comes first.
            let first = state.failed.flatMap { parts.remove($0) }.map { [$0] } ?? []
            guard first.isEmpty, parts.isEmpty else { return first + parts.sorted() }
            state.turn = (state.turn + 1) % encoding.partCount
            return [state.turn]
        }
    }

    private func sample(_ part: UInt64, in store: any TierStore) throws(TierError) {
        let size = encoding.range(ofPart: part).count
        let facts = try store.read(folder.key(ofPart: part), (0..<size).suffix(Self.sampleBytes))
            .facts
        note(facts, of: part)
        if let found = facts.size, found != size {
            throw TierError(.missing, "it has \(found) bytes instead of \(size)")
        }
    }
}

extension TierStore {
    /// Returns the numbers of the parts that a listing shows with the right size.
    func parts(
        of encoding: Encoding, in folder: TierFolder,
        where isWanted: (ListedObject) -> Bool = { _ in true }
    ) throws(TierError) -> Set<UInt64> {
        var parts: Set<UInt64> = []
        try list(prefix: folder.prefix) { object in
            guard let (place, part) = TierFolder.parse(object.key), place == folder,
                part < encoding.partCount,
                object.size == encoding.range(ofPart: part).count, isWanted(object)
            else { return }
            parts.insert(part)
        }
        return parts
    }
}

extension BaseError {
    init(_ error: TierError, of key: String) {
        self =
            error.kind == .missing
            ? .missing("object \(key) is missing or has another size: \(error)")
            : .unreachable(error.description)
    }
}
