internal import MasterClient
internal import RPC
internal import ReplicaControl

extension MasterLink: TimeSource {
    func leaderTime() async -> StatedTime? { await remote.leaderTime() }
}
