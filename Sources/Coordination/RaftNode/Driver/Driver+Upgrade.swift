import Raft

extension Driver {
    /// Returns a message for each master that blocks a format level, for the levels not yet in use.
    ///
    /// A disconnected master always blocks the upgrade, because that master may come back with an
    /// earlier release.
    func upgradeBlockers(_ status: RaftStatus) -> [UInt8: [String]] {
        var blockers: [UInt8: [String]] = [:]
        for level in (0...State.newestFormatLevel).drop(while: { $0 <= state.formatLevel }) {
            for member in status.membership.members {
                guard let reason = obstacle(of: member.id, to: level) else { continue }
                blockers[level, default: []].append("master \(member.address) \(reason)")
            }
        }
        return blockers
    }

    private func obstacle(of member: NodeID, to level: UInt8) -> String? {
        let process = member == node ? boot : transport.boot(of: member)
        guard let support = process.map(FormatSupport.init(boot:)) else {
            return "is unreachable, so its release is unknown"
        }
        if support.level < level { return "runs an earlier release" }
        return support.holdsUpgrade ? "was started with -holdUpgrade" : nil
    }
}
