package import Model

/// The result of uploading or downloading a tree.
package struct TreeTotals: Sendable {
    /// The numbers of files with each outcome.
    package internal(set) var transferred = 0
    package internal(set) var unchanged = 0
    package internal(set) var failed = 0
    /// The size of the transferred files.
    package internal(set) var bytes: UInt64 = 0
    /// The number of unchanged files in each volume, for an upload.
    package internal(set) var unchangedByVolume: [VolumeID: Int] = [:]
    /// The failure that ended the run early, because every further file would have met it too.
    package internal(set) var obstacle: ClusterError?
}
