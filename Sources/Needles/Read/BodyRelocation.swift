import Model
import Locks

/// Finds a large needle again after its replica has left the base in which a download began.
///
/// An open data file stays readable after its deletion, but a deleted base does not.
final class BodyRelocation: Sendable {
    private let volume: Volume
    private let data: DataFile
    private let key: NeedleKey
    private let cookie: UInt32
    private let found = Mutex<FileBody?>(nil)

    init(of header: RecordHeader, in data: DataFile, of volume: Volume) {
        self.volume = volume
        self.data = data
        key = header.id
        cookie = header.cookie
    }

    /// The body that ``find(_:)`` has returned, if any.
    var body: FileBody? { found.withLock { $0 } }

    /// Returns the body in the volume's new data file, unless its content differs; blocks.
    func find(_ old: FileBody) -> FileBody? {
        guard volume.hasReplaced(data),
            let needle = try? volume.read(
                key, cookie: cookie, includeDeleted: true, streamsBase: false, acceptsOutdated: true
            ),
            case .file(let new) = needle.body, new.hasSameContent(as: old)
        else { return nil }
        found.withLock { $0 = new }
        return new
    }
}
