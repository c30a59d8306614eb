import MasterClient
import PeerCalls
import ReplicaControl

extension MasterLink: TimeSource {
    func leaderTime() async -> StatedTime? { await remote.leaderTime() }
}
