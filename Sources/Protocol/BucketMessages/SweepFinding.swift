/// Why a bucket is not being swept; the raw values are stored and sent, so they must not change.
package enum SweepFinding: String, Sendable, Codable {
    /// A sweep or check has met an object without its data.
    case dataMissing
    /// So many files are unused that only the operator may delete them.
    case sweepWaiting
    /// No sweep has finished for several intervals.
    case sweepOverdue
}
