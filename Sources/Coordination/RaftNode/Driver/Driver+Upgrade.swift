import Log
import Raft

extension Driver {
    /// Returns a message for each master that keeps the state from its newest format.
    ///
    /// A disconnected master always does, because it may come back with the previous release.
    func upgradeBlockers(_ status: RaftStatus) -> [String] {
        guard state.formatLevel < support.level else { return [] }
        return status.membership.members.compactMap { member in
            obstacle(of: member.id).map { "master \(member.address) \($0)" }
        }
    }

    private func obstacle(of member: NodeID) -> String? {
        guard let formats = member == node ? support : transport.hello(of: member)?.formats else {
            return "is unreachable, so its release is unknown"
        }
        if formats.level < support.level { return "runs an earlier release" }
        return formats.holdsUpgrade ? "was started with -holdUpgrade" : nil
    }

    /// Returns whether a master cannot read even the oldest format that this one writes.
    ///
    /// Its messages are then ignored. Closing the connection would only make it dial again at once.
    func isTooOld(_ hello: Hello) -> Bool { hello.formats.level < State.oldestFormatLevel }

    func reportIfTooOld(_ hello: Hello) {
        guard isTooOld(hello) else { return }
        logger.error(
            "a master is ignored, because its release is too old to run beside this one: stop all "
                + "servers, install this release on each, and start them again",
            metadata: ["master": "\(hello.advertise)"])
    }
}
