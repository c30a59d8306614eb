import LMDB
import Model
import Platform
import Locks

/// Copies an index that is in use, and then follows its changes.
struct IndexMirror {
    /// The number of entries per transaction.
    private static let pageSize = 16_384

    let source: NeedleIndex
    let target: NeedleIndex

    init(of source: NeedleIndex, at path: String) throws(NeedleError) {
        self.source = source
        target = try NeedleIndex(volume: source.volume, path: path)
        source.changedKeys.withLock { $0 = [] }
    }

    /// Copies every entry; `pace` gets the number of entries of each step.
    func copy(pace: (Int) throws(NeedleError) -> Void) throws(NeedleError) {
        var pages = KeyPages(size: Self.pageSize)
        while let page = try pages.next(source.summarizedPage) {
            try target.commit(page, nil, blockRows: blockRows(of: page))
            guard page.count == Self.pageSize else { break }
            try pace(page.count)
            let changes = try takeChanges()
            try target.commit(changes, nil, blockRows: blockRows(of: changes))
        }
    }

    /// Makes the copy equal to the source, which the caller keeps from changing.
    func catchUp() throws(NeedleError) {
        let changes = try takeChanges()
        try target.commit(
            changes, source.checkpoint(), volumeDigest: source.volumeDigest(),
            damaged: source.damagedRecords(), blockRows: blockRows(of: changes))
        guard let sum = try entrySum(of: source), try sum != entrySum(of: target) else { return }
        throw .index(source.volume, "the entries of \(source.path) do not match its checkpoint")
    }

    func stop() { source.changedKeys.withLock { $0 = nil } }

    private func blockRows(of entries: [KeyedEntry]) -> [BlockRow] {
        entries.filter { $0.entry.size > BlockRow.wholeFileBytes }.compactMap {
            source.blockRow($0.key)
        }
    }

    private func takeChanges() throws(NeedleError) -> [KeyedEntry] {
        var changes: [KeyedEntry] = []
        for key in source.changedKeys.withLock({ exchange(&$0, with: []) })?.sorted() ?? [] {
            if let entry = try source.summarizedEntry(key) { changes.append((key, entry)) }
        }
        return changes
    }

    private func entrySum(of index: NeedleIndex) throws(NeedleError) -> UInt64? {
        try index.attempt { () throws(LMDBError) in
            try index.environment.read { transaction throws(LMDBError) in
                try index.digest(transaction)
            }
        }
    }
}
