import Model

/// A delete without effect, which keeps damage from being the last thing in a data file.
///
/// If the index were lost, recovery would take damage at the end for a torn write and truncate it.
struct Terminator {
    let key: NeedleKey
    let cookie = Record.replayedCookie

    /// Chooses a key that has no live file, searching upwards from `first`.
    ///
    /// The key is never 0, because SeaweedFS stops at such a delete when it rebuilds an index, and
    /// loses all later changes.
    init(from first: NeedleKey, isFile: (NeedleKey) throws(NeedleError) -> Bool) throws(NeedleError)
    {
        var key = max(1, first)
        while try isFile(key) { key = max(1, key &+ 1) }
        self.key = key
    }

    func write(to data: DataFile, at offset: UInt64, time: UInt64) throws(NeedleError)
        -> ScannedRecord
    {
        try data.appendDelete(of: key, cookie: cookie, at: offset, time: time)
    }
}

extension IndexBuilder {
    /// Writes and indexes a ``Terminator`` at `offset`, and returns its end.
    mutating func appendTerminator(at offset: UInt64, time: UInt64, from first: NeedleKey = 1)
        throws(NeedleError) -> UInt64
    {
        let terminator = try Terminator(from: first) { (key) throws(NeedleError) in
            try entry(key)?.isDeleted == false
        }
        let record = try terminator.write(to: data, at: offset, time: time)
        try apply(record)
        return record.end
    }
}
