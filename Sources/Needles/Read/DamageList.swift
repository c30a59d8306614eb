import Model

/// The files of a volume that are known to be damaged.
///
/// The list has a limit. It remembers that it has left files out until a pass over the whole volume
/// has listed all that are still damaged, or the volume would look intact once the others are repaired.
struct DamageList: Sendable {
    /// What the index keeps of a list.
    struct Saved: Sendable, Equatable {
        /// No record has this offset, so it marks a file that an object store has returned changed.
        static let changedObject: UInt64 = 0
        /// This offset marks an entry whose key is an inverted offset at which the objects could not be read.
        static let unreadableObject: UInt64 = 1

        var offsets: [NeedleKey: UInt64] = [:]
        var isTruncated = false
    }

    private(set) var files: [NeedleKey: Recovery.DamagedFile] = [:]
    /// How often a file has been left out.
    private(set) var omissions: UInt64 = 0
    /// The number of ``omissions`` that a later pass has made up for.
    private var settledOmissions: UInt64 = 0

    /// Whether further files may be damaged.
    var isTruncated: Bool { omissions > settledOmissions }

    var saved: Saved { Saved(offsets: files.mapValues(\.offset), isTruncated: isTruncated) }

    subscript(key: NeedleKey) -> Recovery.DamagedFile? { files[key] }

    mutating func add(_ key: NeedleKey, _ file: Recovery.DamagedFile) {
        if hasRoom(for: key) { files[key] = file } else { markTruncated() }
    }

    /// Adds the files of another list that `isIncluded` accepts, and those that it has left out.
    mutating func add(
        contentsOf other: DamageList,
        where isIncluded: (NeedleKey, Recovery.DamagedFile) -> Bool
    ) {
        for (key, file) in other.files.sorted(by: { $0.key < $1.key }) where isIncluded(key, file) {
            add(key, file)
        }
        if other.isTruncated { markTruncated() }
    }

    func hasRoom(for key: NeedleKey) -> Bool {
        files.count < Volume.listedDamagedFiles || files[key] != nil
    }

    /// Removes a file, and returns whether it was listed.
    @discardableResult
    mutating func remove(_ key: NeedleKey) -> Bool { files.removeValue(forKey: key) != nil }

    mutating func markTruncated() { omissions += 1 }

    /// Notes that a whole pass has ended, which began after this number of ``omissions``.
    mutating func settle(omissions count: UInt64) {
        precondition(count <= omissions, "a pass has seen omissions of another damage list")
        settledOmissions = max(settledOmissions, count)
    }
}
