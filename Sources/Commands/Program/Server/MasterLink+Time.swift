internal import MasterClient
internal import PeerCalls
internal import ReplicaControl

extension MasterLink: TimeSource {
    func leaderTime() async -> StatedTime? { await remote.leaderTime() }
}
