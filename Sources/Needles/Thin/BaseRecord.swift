import Model
import Platform

/// A record of a thin replica's base that another thread has read for a write or delete.
///
/// Commit threads never read a base, because that may wait for the network. They postpone a change
/// that needs the old record, and the change returns to them with this object.
final class BaseRecord: Sendable {
    let data: DataFile
    /// The key's entry when the change was postponed.
    let entry: IndexEntry
    let row: BaseRow
    let needle: StoredNeedle

    fileprivate init(_ key: NeedleKey, _ entry: IndexEntry, in data: DataFile) throws(NeedleError) {
        self.data = data
        needle =
            if let described = try TierTail(key, entry, in: data)?.read() { described } else {
                try data.read(key, entry)
            }
        row = BaseRow(needle, entry, data.summary(of: needle))
        self.entry = entry
    }
}

extension CommitBatch {
    /// Checks a write against the key's record in the base; returns `false` if it was postponed.
    func admit(_ write: Operation.Write, over entry: IndexEntry) throws(NeedleError) -> Bool {
        let change = Change(
            key: write.key, cookie: write.cookie, condition: write.condition, old: write.baseRecord)
        if try check(change, over: entry, isDelete: false) != nil { return true }
        postpone(.write(write), write.key, entry) {
            .write(
                Operation.Write(
                    key: write.key, cookie: write.cookie, content: write.content,
                    checksum: write.checksum, forceSync: write.forceSync,
                    condition: write.condition, baseRecord: $0, completion: write.completion))
        }
        return false
    }

    /// Checks a delete of a file in the base; returns its size, or `nil` if it was postponed.
    func admit(_ delete: Operation.Delete, over entry: IndexEntry) throws(NeedleError) -> UInt32? {
        let change = Change(
            key: delete.key, cookie: delete.cookie, condition: delete.condition,
            old: delete.baseRecord)
        if let row = try check(change, over: entry, isDelete: true) {
            return row.isEmpty ? 0 : entry.size
        }
        postpone(.delete(delete), delete.key, entry) {
            var again = delete
            again.baseRecord = $0
            return .delete(again)
        }
        return nil
    }

    /// Refuses a postponed change if another change of its key, possibly a later one, has passed it.
    func checkOrder(_ fetched: BaseRecord, _ current: IndexEntry?) throws(NeedleError) {
        guard fetched.data === data, current?.isSameRecord(as: fetched.entry) == true else {
            throw .overloaded(volume.id)
        }
    }

    /// What a write and a delete have in common; `old` is set once the change has been postponed.
    private struct Change {
        let key: NeedleKey
        let cookie: UInt32
        let condition: NeedleCondition?
        let old: BaseRecord?
    }

    /// Returns the file's row if the change may go ahead, or `nil` if that depends on the record.
    private func check(_ change: Change, over entry: IndexEntry, isDelete: Bool)
        throws(NeedleError) -> BaseRow?
    {
        let key = change.key
        let old = change.old
        guard let row = old?.row ?? data.baseRow(key, entry) else { return nil }
        if let cookie = row.knownCookie, cookie != change.cookie {
            throw .cookieMismatch(volume.id, key, change.cookie)
        }
        // The size limit is that of a full replica, so that all members answer alike.
        let isExamined = entry.size <= Self.comparedBytes || change.condition != nil
        let isExpired = isExamined && volume.hasExpired(Lifetime(row))
        if isExpired, isDelete, volume.staysExpired(Lifetime(row)) {
            throw .notFound(volume.id, key)
        }
        guard let condition = change.condition else { return row }
        let exists = !entry.isDeleted && !isExpired
        if exists, old == nil { return nil }
        guard condition(exists ? old?.needle : nil) else { throw .conditionFailed(volume.id, key) }
        return row
    }

    /// Reads the record on another thread, and then queues the operation that `again` returns.
    private func postpone(
        _ operation: Operation, _ key: NeedleKey, _ entry: IndexEntry,
        _ again: @escaping @Sendable (BaseRecord) -> Operation
    ) {
        volume.baseReaders.schedule { [volume, data] refusal in
            guard refusal == nil else { return operation.fail(.overloaded(volume.id)) }
            do throws(NeedleError) {
                volume.enqueue(again(try BaseRecord(key, entry, in: data)))
            } catch {
                operation.fail(error)
            }
        }
    }
}
