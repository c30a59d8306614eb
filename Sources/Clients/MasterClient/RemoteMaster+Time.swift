import PeerCalls
import RPC
import Model
package import ReplicaControl
import WireMessages

extension RemoteMaster: TimeSource {
    /// The timeout of a question about the time, which limits the error of the answer.
    private static let timeTimeout = Duration.seconds(2)

    package func leaderTime() async -> StatedTime? {
        guard let master = heartbeat.membership?.master,
            let response = try? await channels.call(
                master, timeout: RemoteMaster.timeTimeout, MasterPb_Seaweed.getMasterConfiguration,
                .init())
        else { return nil }
        if let time = StatedTime(response) { return time }
        let ping = try? await channels.call(
            master, timeout: RemoteMaster.timeTimeout, MasterPb_Seaweed.ping, .init())
        return ping.flatMap { StatedTime($0) }
    }
}
