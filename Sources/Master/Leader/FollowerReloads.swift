import Model
import RPC
import Synchronization
import WireMessages

/// Tracks which followers failed to reload their security settings.
///
/// The leader polls them, because Raft messages carry no such status.
final class FollowerReloads: Sendable {
    /// The time between two polls, and the timeout of each call.
    static let interval = Duration.seconds(3)

    private let failing = Mutex<Set<String>>([])

    /// The addresses of the followers whose last reload failed.
    var addresses: [String] { failing.withLock { $0.sorted() } }

    /// Asks each follower; one that does not respond keeps its last known state.
    func poll(_ followers: [PeerAddress], over channels: PeerChannels) async {
        var found = failing.withLock { $0 }.intersection(followers.map(\.http))
        for follower in followers {
            let response = try? await channels.call(
                follower, timeout: Self.interval, MasterPb_Seaweed.getMasterConfiguration, .init())
            guard let response else { continue }
            if response.isReloadFailing {
                found.insert(follower.http)
            } else {
                found.remove(follower.http)
            }
        }
        failing.withLock { $0 = found }
    }
}
