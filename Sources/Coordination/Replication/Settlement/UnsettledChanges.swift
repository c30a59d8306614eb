import Model

/// The changes in one replica that another member may lack, so that the next epoch could undo them.
///
/// A change is *settled* once all members have it. Each gets a ticket before it is applied, which
/// lets a reader wait for the earlier changes of a key without waiting for the later ones.
struct UnsettledChanges {
    typealias Ticket = UInt64

    /// The most keys that are remembered of either received or copied changes.
    static let limit = 1 << 16

    /// The number of activations, each of which has either settled or undone all earlier changes.
    private(set) var activations: UInt64 = 0
    private(set) var lastTicket: Ticket = 0
    /// The changes that this server is coordinating, of which a key has one at a time.
    private var coordinated: [NeedleKey: Ticket] = [:]
    /// The first and the last change of each key that other members have sent.
    private(set) var received: [NeedleKey: ClosedRange<Ticket>] = [:]
    /// The keys that a reconciliation has changed; `nil` if there are too many.
    private(set) var copied: Set<NeedleKey>? = []

    /// The ticket of the epoch's start, until the other members are known to have begun it too.
    ///
    /// A replica that the epoch leaves out can hold a lease until then, and show older versions of any key.
    private var start: Ticket?

    /// Whether a barrier would settle anything.
    var awaitsBarrier: Bool { start != nil || !received.isEmpty }

    /// The keys of the coordinated and the received changes.
    var runningKeys: Set<NeedleKey> { Set(coordinated.keys).union(received.keys) }

    mutating func beginCoordinating(_ key: NeedleKey) {
        lastTicket += 1
        if coordinated[key] == nil { coordinated[key] = lastTicket }
    }

    mutating func endCoordinating(_ key: NeedleKey) { coordinated[key] = nil }

    mutating func noteReceived(_ key: NeedleKey) {
        lastTicket += 1
        received[key] = (received[key]?.lowerBound ?? lastTicket)...lastTicket
    }

    mutating func noteCopied(_ keys: [NeedleKey]) {
        copied?.formUnion(keys)
        if (copied?.count ?? 0) > Self.limit { copied = nil }
    }

    /// Forgets the received changes up to `ticket`, which their coordinators have completed.
    mutating func settleReceived(through ticket: Ticket) {
        if awaitsStart(through: ticket) { start = nil }
        received = received.compactMapValues {
            $0.upperBound > ticket ? max($0.lowerBound, ticket + 1)...$0.upperBound : nil
        }
    }

    /// Notes that an epoch begins, whose members all have this replica's content.
    mutating func noteActivation(awaitsOthers: Bool) {
        activations += 1
        lastTicket += 1
        start = awaitsOthers ? lastTicket : nil
        received = [:]
        copied = []
    }

    func awaitsStart(through ticket: Ticket) -> Bool { start.map { $0 <= ticket } ?? false }

    func isCoordinating(through ticket: Ticket) -> Bool {
        coordinated.values.contains { $0 <= ticket }
    }

    func isCoordinating(_ key: NeedleKey, through ticket: Ticket) -> Bool {
        coordinated[key].map { $0 <= ticket } ?? false
    }

    func hasReceived(_ key: NeedleKey, through ticket: Ticket) -> Bool {
        received[key].map { $0.lowerBound <= ticket } ?? false
    }
}
