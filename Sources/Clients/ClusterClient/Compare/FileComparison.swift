package import Model

/// Compares the files of two volume servers or sets of directories, one volume at a time.
package struct FileComparison {
    let left: any ComparedSide
    let right: any ComparedSide
    package let progress: ComparisonProgress

    package init(left: any ComparedSide, right: any ComparedSide, progress: ComparisonProgress) {
        self.left = left
        self.right = right
        self.progress = progress
    }

    /// Compares the files of a volume that both sides have.
    ///
    /// Each side first lists its files. A file that the listings do not prove equal is then checked
    /// on its own, so that a write between two servers' listings is not reported as a difference.
    package func compare(_ volume: VolumeName) throws(ClientFailure) {
        let one = try FileListing()
        let other = try FileListing()
        try left.list(volume, in: one, progress)
        try right.list(volume, in: other, progress)
        var pairs = ListingPairs(one, other)
        var same = 0
        // This predicate also counts the equal files. Any other key needs a check if it is live on
        // either side.
        func needsCheck(_ pair: ListingPairs.Pair) -> Bool {
            let isSame =
                pair.left?.state == .known && pair.right?.state == .known
                && FoundFile(pair.left) == FoundFile(pair.right)
            if isSame { same += 1 }
            return !isSame && (pair.left?.live ?? pair.right?.live) != nil
        }
        while let unresolved = try pairs.next(where: needsCheck) {
            try compareFiles(unresolved, in: volume)
        }
        progress.recordEqual(same)
    }

    private func compareFiles(_ pairs: [ListingPairs.Pair], in volume: VolumeName)
        throws(ClientFailure)
    {
        guard !pairs.isEmpty else { return }
        let left = left
        let right = right
        let progress = progress
        let failure = try Work.run { () async throws(ClientFailure) -> String? in
            var failure: String?
            await Window.inOrder(pairs, width: ReplicaAudit.parallel) { pair in
                async let one = left.stat(pair.key, in: volume, listed: pair.left?.live, progress)
                async let other = right.stat(
                    pair.key, in: volume, listed: pair.right?.live, progress)
                let first = await one
                let second = await other
                return (pair.key, first, second)
            } deliver: { key, one, other in
                for found in [one, other] where failure == nil {
                    if case .unreachable(let why) = found { failure = why }
                }
                guard failure == nil else { return }
                if one == other { return progress.recordEqual(one == .missing ? 0 : 1) }
                // The third value is the size. Two non-empty files with one key and different
                // cookies are a collision.
                if case .there(let cookie, _, 1...) = one, case .there(let theirs, _, 1...) = other,
                    cookie != theirs
                {
                    progress.recordCollision()
                }
                progress.recordDifference(
                    FoundFile.difference(volume, key, (left.name, one), (right.name, other)))
            }
            return failure
        }
        if let failure { throw ClientFailure("volume \(volume): \(failure)") }
    }
}
