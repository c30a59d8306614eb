package import Model
package import ReplicaControl

/// The calls with which a mirror reaches one site; each has a timeout.
package protocol SiteAccess: ArrivalAccess {
    /// The site's masters, as the operator has written them.
    var name: String { get }
    /// Sends the leader a report, if any, and returns its overview with the rows that changed after
    /// `cursor`.
    func describe(after cursor: ChangeCursor?, reporting report: MirrorReport?)
        async throws(StepError) -> SiteOverview
    /// Asks the leader to change the site's role, or to create or remove a volume.
    func change(_ request: SiteRequest) async throws(StepError)
    /// Returns a volume server's role, with its replicas that changed after `cursor`.
    func listChanges(on server: PeerAddress, after cursor: ChangeCursor?) async throws(StepError)
        -> ServerChanges
    /// Reads keys or records from a replica.
    func read(_ read: PeerRead, from server: PeerAddress) async throws(StepError) -> PeerReadReply
    /// Writes records to a replica, which passes them to the other members.
    func copy(_ request: CopyRequest, to server: PeerAddress) async throws(StepError)
        -> [CopyRequest.Outcome]
    /// Gives a copied replica the age of its original.
    func backdate(_ request: Backdating, on server: PeerAddress) async throws(StepError)
}

extension SiteAccess {
    /// Returns the leader's overview, without rows.
    package func describe() async throws(StepError) -> SiteOverview {
        try await describe(after: nil, reporting: nil)
    }
}

/// The time, tasks and log of a mirror, which the simulator replaces.
package protocol MirrorEnvironment: Sendable {
    /// The monotonic time; all times in this module are on this clock.
    var now: Duration { get }
    func sleep(for duration: Duration) async throws(StepError)
    func spawn(_ body: @escaping @Sendable () async -> Void) -> Task<Void, Never>
    func random() -> UInt64
    func log(_ message: String, isWarning: Bool)
}

extension MirrorEnvironment {
    /// Retries `body` after the errors that `isTemporary` accepts, until `patience` has passed
    /// since the first.
    func retrying<R>(
        for patience: Duration, if isTemporary: (StepError) -> Bool = { $0.kind != .refused },
        _ body: () async throws(StepError) -> R
    ) async throws(StepError) -> R {
        var end: Duration?
        while true {
            do {
                return try await body()
            } catch {
                end = end ?? now + patience
                guard error.kind != .cancelled, isTemporary(error), let end, now < end else {
                    throw error
                }
            }
            try await sleep(for: .milliseconds(250))
        }
    }
}

/// Returns the later of two times, either of which may be unknown.
func later(_ one: Duration?, _ other: Duration?) -> Duration? {
    [one, other].compactMap(\.self).max()
}
