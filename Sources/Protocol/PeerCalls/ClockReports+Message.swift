import Model
package import ReplicaControl
package import WireMessages

extension StatedTime {
    /// Reads the time of a master that states how far it trusts its clock.
    package init?(_ response: MasterPb_GetMasterConfigurationResponse) {
        self.init(
            wall: response.wallSeconds, trusted: response.trustedSeconds, bootID: response.bootID,
            witnessed: response.witnessedTime)
    }

    /// Reads the time of any other master, which can contradict a clock but not vouch for it.
    package init?(_ response: MasterPb_PingResponse) {
        let second = response.startTimeNs / 1_000_000_000
        self.init(wall: second, trusted: second, bootID: 0)
    }
}
