import Raft

extension Driver {
    /// Returns a message for each master that blocks the next format level of the state.
    ///
    /// A disconnected master always blocks the upgrade, because that master may come back with an
    /// earlier release.
    func upgradeBlockers(_ status: RaftStatus) -> [String] {
        guard state.formatLevel < State.newestFormatLevel else { return [] }
        return status.membership.members.compactMap { member in
            let process = member.id == node ? boot : transport.boot(of: member.id)
            guard let support = process.map(FormatSupport.init(boot:)) else {
                return "master \(member.address) is unreachable, so its release is unknown"
            }
            if support.level <= state.formatLevel {
                return "master \(member.address) runs an earlier release"
            }
            return support.holdsUpgrade
                ? "master \(member.address) was started with -holdUpgrade" : nil
        }
    }
}
