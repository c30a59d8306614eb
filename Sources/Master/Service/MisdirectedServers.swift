import Locks
import Model
package import Pages

/// The volume servers on other machines that this master has recently sent to a leader on `localhost`.
///
/// Each of them dials its own machine, and so never joins.
package final class MisdirectedServers: Sendable {
    /// How long a server counts after it has last asked; it asks every few seconds.
    private static let lifetime = Duration.seconds(30)
    private static let limit = 64

    private let asked = Mutex<[String: ContinuousClock.Instant]>([:])

    /// Notes that the server at `address` was sent to such a leader.
    func note(_ address: String, at now: ContinuousClock.Instant = .now) {
        asked.withLock { asked in
            asked = asked.filter { now - $0.value < Self.lifetime }
            if asked.count < Self.limit { asked[address] = now }
        }
    }

    /// Returns the issue, as long as the master still advertises such an address.
    package func issues(advertised: String, at now: ContinuousClock.Instant = .now) -> [HealthIssue]
    {
        let addresses = asked.withLock {
            $0.filter { now - $0.value < Self.lifetime }.keys.sorted()
        }
        guard !addresses.isEmpty, HostPort.isOnlyHere(advertised) else { return [] }
        return [
            HealthIssue(
                .attention,
                "Volume servers on other machines cannot join a master at \(advertised)",
                reasons: addresses.map { "\($0) was sent to its own \(advertised)" }.limited,
                remedy:
                    "A master keeps its address in `-mdir` until it gets another. Restart each master "
                    + "with `-ip=<its machine's address>`.")
        ]
    }
}
