package import Model

extension Volume {
    /// The bucket that owns the volume's files; an older collection of such a name has no marker.
    ///
    /// If the volume's ``kind`` is a bucket's, this may wait for the first page of the index.
    package var bucket: BucketName? {
        guard let bucket = kind.bucket else { return nil }
        // An index that cannot be read may hide a marker, so the files stay protected.
        let hasMarker = (try? isLive(BucketName.markerKey)) ?? true
        return hasMarker ? bucket : nil
    }

    /// The files that a server may keep beside a names volume, and which are deleted with it.
    package var orderedIndexPaths: (index: String, scratch: String) {
        (paths.orderedIndex, paths.orderedScratch)
    }

    /// Returns the live keys among the first `limit` entries of a range, and where to continue.
    ///
    /// Blocks, but reads no data file.
    package func liveKeys(in keys: ClosedRange<NeedleKey>, limit: Int) throws(NeedleError)
        -> (keys: [NeedleKey], next: NeedleKey?)
    {
        let entries = try repairingIndex { () throws(NeedleError) in
            try page(keys, limit: limit, withSummaries: false).entries
        }
        let next = entries.nextKey(afterPageOf: limit).flatMap { keys.contains($0) ? $0 : nil }
        return (entries.filter { !$0.entry.isDeleted }.map(\.key), next)
    }
}
