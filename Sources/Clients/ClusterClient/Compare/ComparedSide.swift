package import Model

/// One side of a comparison: a running volume server, or a set of data directories.
package protocol ComparedSide: Sendable {
    /// The name of this side in messages.
    var name: String { get }
    /// Returns the volumes with their sizes in bytes.
    func volumes() throws(ClientFailure) -> [VolumeName: UInt64]
    /// Returns the volumes that are here in a form that cannot be compared.
    func omittedVolumes() throws(ClientFailure) -> [OmittedVolume]
    /// Appends a volume's writes and deletes to `listing`.
    func list(
        _ volume: VolumeName, in listing: FileListing, _ progress: ComparisonProgress
    ) throws(ClientFailure)
    /// Returns the state of one file; called only if the listings of the two sides cannot show that
    /// the file is the same on both.
    func stat(
        _ key: NeedleKey, in volume: VolumeName, listed: FileListing.Entry?,
        _ progress: ComparisonProgress
    ) async -> FoundFile
}
