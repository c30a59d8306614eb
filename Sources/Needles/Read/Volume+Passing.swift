internal import Model
internal import Synchronization

/// Damage in the way of those who read the changes since a time, and get no index with them.
extension Volume {
    /// Moves a scanner past the damage that it has found, unless a change after `since` may be lost in it.
    ///
    /// Whoever is not sent such a change keeps an older version or a deleted file, so that is an error.
    func passDamage(
        _ scanner: inout RecordScanner, _ reason: String, since: UInt64, in generation: Generation
    ) throws(NeedleError) {
        let (data, start) = (generation.data, scanner.position)
        let lost = NeedleError.damaged(
            id, offset: start, expected: "a needle",
            found:
                "\(reason); a change may be lost there: use another replica, or copy the whole volume"
        )
        if let frame = try data.frame(at: start), frame.isSealed {
            let entry = try locateRepairing(frame.header.id)?.1
            let isLive = entry.map { !$0.isDeleted && $0.offset == start } ?? false
            guard !isLive || frame.appendedAt <= since else { throw lost }
            return scanner.skip(to: start + data.length(size: frame.header.size))
        }
        guard let next = try scanner.resynchronise(since: RecordScanner.earliestTime),
            next.appendedAt <= since
        else { throw lost }
        // times rise, except among the files that a compaction copied
        guard data.superBlock.revision > 0 else { return }
        try generation.index.forEach { (_, entry) throws(NeedleError) in
            if let entry, !entry.isDeleted, (start..<next.offset).contains(entry.offset) {
                throw lost
            }
        }
    }

    /// Throws unless every record in a range says itself which file it belongs to, as it must for a receiver that
    /// indexes bare bytes.
    func checkFrames(in range: Range<UInt64>, of data: DataFile) throws(NeedleError) {
        var scanner = RecordScanner(data, from: range.lowerBound, to: range.upperBound)
        while true {
            // a server that stops does not wait for it
            if state.withLock({ $0.isClosed }) { throw .closed(id) }
            switch try scanner.next() {
            case .end: return
            case .record: continue
            case .damage(let reason):
                guard let frame = try data.frame(at: scanner.position), frame.isSealed else {
                    throw .damaged(
                        id, offset: scanner.position, expected: "a needle",
                        found: "\(reason); use another replica, or compact the volume first")
                }
                scanner.skip(to: scanner.position + data.length(size: frame.header.size))
            }
        }
    }
}
