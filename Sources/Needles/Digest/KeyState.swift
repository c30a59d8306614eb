package import Model

/// The state of one key in a volume, in a form that replicas can compare.
package struct KeyState: Sendable, Hashable {
    /// The sentinel for a live record that was too damaged to be hashed.
    package static let unknownFingerprint = UInt64.max

    package var key: NeedleKey
    /// The hash of the file's content and metadata; 0 for a deleted key.
    package var fingerprint: UInt64
    /// The append time of the key's newest record, which may be a tombstone, in Unix nanoseconds.
    ///
    /// It is 0 in volumes of format version 1 or 2, which store no append times.
    package var appendTime: UInt64
    /// Whether the newest record is a tombstone.
    package var isDeleted: Bool

    package init(key: NeedleKey, fingerprint: UInt64, appendTime: UInt64, isDeleted: Bool) {
        self.key = key
        self.fingerprint = fingerprint
        self.appendTime = appendTime
        self.isDeleted = isDeleted
    }

    /// The value that this key adds to the sum in the volume's ``Digest``.
    package var digestTerm: UInt64 {
        guard !isDeleted else { return 0 }
        guard fingerprint == KeyState.unknownFingerprint else { return fingerprint }
        var mixer = Mixer()
        mixer.add(key)
        return mixer.value
    }
}

extension KeyState {
    /// Returns `nil` if the entry has no ``RecordSummary``.
    init?(_ key: NeedleKey, _ entry: IndexEntry) {
        guard let summary = entry.summary else { return nil }
        self.init(
            key: key, fingerprint: entry.isDeleted ? 0 : summary.fingerprint,
            appendTime: summary.appendTime,
            isDeleted: entry.isDeleted)
    }
}

/// The fingerprint and append time that belong to an index entry.
struct RecordSummary: Equatable {
    var fingerprint: UInt64
    var appendTime: UInt64

    static func tombstone(at appendTime: UInt64) -> RecordSummary {
        RecordSummary(fingerprint: 0, appendTime: appendTime)
    }
}

/// The wrapping sum of the fingerprints of live files, and their count.
struct Digest: Equatable {
    var sum: UInt64 = 0
    var files: UInt64 = 0

    /// Returns the digest after the index entry of `key` changes from `old` to `new`.
    ///
    /// Returns `nil` if an entry lacks the ``RecordSummary`` that holds its fingerprint.
    func replacing(_ key: NeedleKey, _ old: IndexEntry?, with new: IndexEntry) -> Digest? {
        let isOldKnown = old.map { $0.isDeleted || $0.summary != nil } ?? true
        guard new.summary != nil, isOldKnown else { return nil }
        return self - Digest(key, old) + Digest(key, new)
    }
}

extension Digest {
    /// Creates the digest of one entry, which is empty unless it is a live file with a summary.
    init(_ key: NeedleKey, _ entry: IndexEntry?) {
        guard let entry, !entry.isDeleted, let state = KeyState(key, entry) else {
            self.init()
            return
        }
        self.init(sum: state.digestTerm, files: 1)
    }

    static func + (one: Digest, other: Digest) -> Digest {
        Digest(sum: one.sum &+ other.sum, files: one.files &+ other.files)
    }

    static func - (one: Digest, other: Digest) -> Digest {
        Digest(sum: one.sum &- other.sum, files: one.files &- other.files)
    }
}

/// A running total (tally) of a volume's digest, which is accumulated in key order.
///
/// Only the commit thread advances or updates it. Any thread may reset it.
struct DigestTally: Equatable {
    /// The last key that is included; `nil` when none is.
    private(set) var countedThrough: NeedleKey?
    private var digest = Digest()

    /// A tally that includes no key.
    init() {}

    /// A tally that includes every key.
    init(complete digest: Digest) {
        countedThrough = .max
        self.digest = digest
    }

    /// The digest, once every key is included.
    var complete: Digest? { countedThrough == .max ? digest : nil }

    /// The first key that is not included; `nil` when all are.
    var next: NeedleKey? { countedThrough.map { $0 == .max ? nil : $0 + 1 } ?? 0 }

    func includes(_ key: NeedleKey) -> Bool { countedThrough.map { key <= $0 } ?? false }

    /// Updates the total when the index entry of an already included key changes from `old` to
    /// `new`.
    ///
    /// Resets the tally if a fingerprint is missing, because the digest must be correct or absent.
    mutating func replace(_ key: NeedleKey, _ old: IndexEntry?, with new: IndexEntry) {
        guard includes(key) else { return }
        if let next = digest.replacing(key, old, with: new) {
            digest = next
        } else {
            self = DigestTally()
        }
    }

    /// Adds the next index entries in key order, and stops at the first entry without a summary.
    ///
    /// `areLast` says that no entries follow, so that adding all of these completes the tally.
    mutating func advance(over entries: [KeyedEntry], areLast: Bool) {
        for (key, entry) in entries {
            guard let next = digest.replacing(key, nil, with: entry) else { return }
            digest = next
            countedThrough = key
        }
        if areLast { countedThrough = .max }
    }
}
