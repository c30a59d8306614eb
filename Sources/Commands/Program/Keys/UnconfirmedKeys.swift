import ClusterClient
import CommandSupport
import FoundationEssentials
import Gateway
import Log
import Model
import Platform

/// A key that a command has taken out of use, without its secret.
struct RevokedKey: Codable, Equatable, Sendable {
    let name: String
    /// The value is `nil` for an identity without credentials.
    let accessKey: String?
    var exactMark: String?
    /// The Unix second until which the key may still work, or 0.
    var end: Int64 = 0
    /// The access key that a rotation has put in its place, and the Unix second of that rotation.
    var successor: String?
    var rotatedAt: Int64?

    var mark: String { accessKey.map { KeyMark.of(accessKey: $0) } ?? KeyMark.of(name: name) }
}

extension RevokedKey {
    init(_ key: ListedKey) {
        self.init(name: key.name, accessKey: key.accessKey, exactMark: key.exactMark)
    }
}

/// The revoked keys that some gateway may still accept, in a file beside the key file.
///
/// The key file no longer has them. Without this record, a repeated command could neither ask about
/// them, nor tell their name from a typing mistake. The file exists only while there are such keys.
struct UnconfirmedKeys {
    private static let sizeLimit = 16 << 20

    private let place: KeyFileAccess.Place
    private var keys: [RevokedKey] = []

    private var path: String { place.file + ".unconfirmed" }

    /// Reads the record, for which the caller holds the lock.
    init(_ place: KeyFileAccess.Place) {
        self.place = place
        do {
            let bytes = try PosixDisk().readFile(path, limit: Self.sizeLimit)
            keys = try JSONDecoder().decode([RevokedKey].self, from: Data(bytes))
        } catch {
            // A damaged record must not keep a key from being revoked.
            guard (error as? DiskError)?.isNotFound != true else { return }
            Terminal.error(
                Terminal.line(
                    "weed: warning: \(path) is unreadable, so keys that were revoked earlier are not "
                        + "checked again"), .warning)
        }
    }

    /// Returns the keys that a choice means, except for those that the key file has in use again.
    func keys(of choice: KeyChoice, beside editor: KeyFileEditor) -> [RevokedKey] {
        let now = KeyCommands.now
        return keys.filter { key in
            choice.fits(name: key.name, accessKey: key.accessKey)
                && !editor.keys.contains {
                    $0.accessKey == key.accessKey && (key.accessKey != nil || $0.name == key.name)
                        && $0.state(at: max(now, key.end)) == .active
                }
        }
    }

    mutating func add(_ new: [RevokedKey]) throws {
        try save(keys + new.filter { !keys.contains($0) })
    }

    mutating func remove(_ done: [RevokedKey]) throws {
        try save(keys.filter { key in !done.contains { $0.mark == key.mark && $0.end <= key.end } })
    }

    private mutating func save(_ new: [RevokedKey]) throws {
        guard new != keys else { return }
        keys = new
        guard !new.isEmpty else {
            do { return try PosixDisk().remove(path) } catch { throw CommandFailure("\(error)") }
        }
        try KeyFileAccess.replace(path, in: place.directory, with: Array(JSONEncoder().encode(new)))
        FileOwner(of: place.file)?.give(path)
    }
}
