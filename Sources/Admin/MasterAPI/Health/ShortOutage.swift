import Cluster
import Master

/// Decides whether an outage may still be a reboot, during which status advises no lasting change.
enum ShortOutage {
    /// The limit if automatic repair is off.
    private static let usualLimit = Duration.seconds(900)

    /// Returns whether an absence is shorter than the repair delay, for which the leader waits too.
    static func covers(_ absence: Duration, _ view: LeaderView) -> Bool {
        absence < (view.scheduler.settings.repairDelay ?? usualLimit)
    }
}

extension ConnectedServer {
    /// Whether the server is connected, but has to become reachable before its replicas can catch up.
    var isOutOfContact: Bool { isSilent || isUnlinked }
}
