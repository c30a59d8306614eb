import RPC
import Locks

/// The reason why a listing was refused or aborted.
package enum ListingError: Error, Equatable, CustomStringConvertible, RPCErrorConvertible {
    case lostLeadership
    case busy(limit: Int)
    case stalled(Duration)
    case tooSlow(Duration)

    package var description: String {
        switch self {
        case .lostLeadership: Refusal.lostLeadership.text
        case .busy(let limit): "this master is already sending \(limit) large listings: try again"
        case .stalled(let time):
            "the listing was not read for \(time.components.seconds) seconds: read it without pauses"
        case .tooSlow(let time):
            "the listing took over \(time.components.seconds) seconds: read it faster, or ask for less"
        }
    }

    var rpcErrorMessage: String { description }

    var rpcErrorCode: RPCError.Code {
        switch self {
        case .lostLeadership: .unavailable
        case .busy: .resourceExhausted
        case .stalled, .tooSlow: .deadlineExceeded
        }
    }
}

/// A listing in progress, which is produced from one snapshot as fast as its reader takes it.
///
/// Reading the live topology instead could list a replica that is being moved twice, or not at all.
package final class Listing: Sendable {
    /// Decides which slot a listing needs in a large cluster.
    package enum Kind {
        /// The listing takes one of the slots for HTTP, where only admins may list.
        case http
        /// The listing takes one of the slots for gRPC, which is open to more callers.
        case rpc
        /// The request selects few volumes, and needs no slot.
        case narrow
        /// The listing is the response of finished work, which must not fail for lack of a slot.
        case result
    }

    private let core: MasterCore
    private let term: LeaderTerm
    private let isLarge: Bool
    /// When the wait for the reader began; `nil` while the next piece is being produced.
    private let waitStart = Mutex<ContinuousClock.Instant?>(nil)
    private let outlivesTerm = Mutex(false)

    private init(_ core: MasterCore, _ term: LeaderTerm, isLarge: Bool) {
        self.core = core
        self.term = term
        self.isLarge = isLarge
    }

    package var limits: ListingLimits { core.configuration.listingLimits }

    /// Runs `body` on the ``ListingExecutor``, and cancels it when a limit or the term runs out.
    package static func run(
        on core: MasterCore, kind: Kind = .http,
        _ body: @escaping @Sendable (Listing) async throws -> Void
    ) async throws {
        let limits = core.configuration.listingLimits
        let (term, size) = core.shared.withLock {
            (
                $0.leader?.term,
                $0.topology.replicaCount + $0.topology.shardCount
                    + $0.topology.unconvertedServers.count
            )
        }
        guard let term else { throw ListingError.lostLeadership }
        let listing = Listing(core, term, isLarge: kind != .narrow && size > limits.smallReplicas)
        let slots: ListingSlots? =
            switch kind {
            case .http where listing.isLarge: core.httpListings
            case .rpc where listing.isLarge: core.rpcListings
            default: nil
            }
        try await withThrowingTaskGroup(of: Void.self) { group in
            group.addTask(executorPreference: ListingExecutor.shared) {
                try await slots?.acquire(limits)
                defer { slots?.release() }
                try await body(listing)
            }
            group.addTask { try await listing.enforceLimits() }
            defer { group.cancelAll() }
            try await group.next()
        }
    }

    /// Takes the snapshot, which the caller should release as early as it can.
    package func snapshot() throws -> LeaderView {
        guard let view = core.leaderView, core.isCurrent(term) else {
            throw ListingError.lostLeadership
        }
        return view
    }

    /// Lets the listing finish even if the term ends; throws if the term has already ended.
    func detachFromTerm() throws {
        // `hasLostTerm` reads in the opposite order, so it cannot abort a listing that passes here.
        outlivesTerm.withLock { $0 = true }
        guard core.isCurrent(term) else { throw ListingError.lostLeadership }
    }

    private var hasLostTerm: Bool { !core.isCurrent(term) && !outlivesTerm.withLock { $0 } }

    /// Runs `write`, which passes a piece to the reader and may wait for it.
    package func send(_ write: () async throws -> Void) async throws {
        try await pause()
        waitStart.withLock { $0 = .now }
        defer { waitStart.withLock { $0 = nil } }
        try await write()
    }

    /// Lets health checks and other listings use the thread; throws if the listing is aborted.
    package func pause() async throws {
        try Task.checkCancellation()
        if isLarge { await Task.yield() }
    }

    /// Throws once the listing must be aborted.
    private func enforceLimits() async throws {
        let end = ContinuousClock.now + limits.totalTimeout
        while !hasLostTerm {
            let now = ContinuousClock.now
            let stall = (waitStart.withLock { $0 } ?? now) + limits.stallTimeout
            guard now < stall else { throw ListingError.stalled(limits.stallTimeout) }
            guard now < end else { throw ListingError.tooSlow(limits.totalTimeout) }
            await core.masters.raftStatusChanged.wait(within: min(stall, end) - now) { hasLostTerm }
            try Task.checkCancellation()
        }
        throw ListingError.lostLeadership
    }
}
