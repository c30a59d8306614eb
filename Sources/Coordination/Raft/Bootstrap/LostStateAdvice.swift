/// What to do about a master whose stored state is lost or damaged.
package enum LostStateAdvice {
    /// The remedies, beginning with the one that loses least.
    ///
    /// The list of masters is lost with the state, so the text has to cover every cluster.
    package static let text =
        "If other masters are left, run weed raft reset and start with -peers=<one of them>. If this "
        + "was the only one, run weed raft reset and then weed raft adopt, which loses no file; see "
        + "\"All masters are lost\" in the manual"

    /// Returns the message for a master that has its identity, but not its log.
    package static func lostLog(node: String, cluster: String) -> String {
        "node \(node) of cluster \(cluster) lost its log (wiped or not mounted?). Not starting a "
            + "new cluster. First check -mdir and its mount. \(text)"
    }
}
