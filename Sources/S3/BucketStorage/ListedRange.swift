import BucketMessages
import Model
import Needles

/// The names that one page of a listing speaks for, by showing them or by leaving them out.
struct ListedRange: Sendable {
    private let query: ListQuery
    /// The page's last name or common prefix, if another page follows.
    private let last: [UInt8]?

    init(_ query: ListQuery, _ page: HostReply) {
        self.query = query
        last = page.isTruncated ? page.names.last?.name : nil
    }

    /// Returns whether a change of the record under `key` may show in the page; blocks.
    func mayDepend(on key: NeedleKey, in volume: Volume) -> Bool {
        guard RecordKey.isListed(key), RecordKey.uploads.contains(key) == query.listsUploads else {
            return false
        }
        do {
            guard let needle = try volume.read(key, cookie: RecordKey.cookie, includeDeleted: true)
            else { return false }
            return contains(try NameRecord(stored: needle).name)
        } catch {
            return true
        }
    }

    private func contains(_ name: [UInt8]) -> Bool {
        guard name.starts(with: query.prefix), !name.lexicographicallyPrecedes(query.after) else {
            return false
        }
        return last.map { name.lexicographicallyPrecedes($0) || name.starts(with: $0) } ?? true
    }
}
