/// The response of `/vol/replication`.
package struct ReplicationReport: Sendable, Codable {
    /// The cluster's default replication.
    package var replication: String
    /// Whether an operator or the leader has chosen it.
    package var isChosen: Bool
    /// The number of volumes with one copy that are still to get it.
    package var volumesToCopy: Int
    /// The size of those volumes.
    package var bytesToCopy: UInt64

    package init(replication: String, isChosen: Bool, volumesToCopy: Int, bytesToCopy: UInt64) {
        self.replication = replication
        self.isChosen = isChosen
        self.volumesToCopy = volumesToCopy
        self.bytesToCopy = bytesToCopy
    }
}
