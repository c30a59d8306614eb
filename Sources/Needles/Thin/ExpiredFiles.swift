import Model

/// The files that a rebase has dropped, and that the volume's digest still includes.
struct ExpiredFiles {
    /// The number of files that are tracked; if another one changes meanwhile, the rebase fails.
    private static let limit = 1 << 18

    private var files: [NeedleKey: Digest] = [:]
    private(set) var digest = Digest()

    mutating func add(_ key: NeedleKey, _ entry: IndexEntry) {
        let file = Digest(key, entry)
        digest = digest + file
        if files.count < Self.limit { files[key] = file }
    }

    /// Notes that a key was written or deleted.
    mutating func remove(_ key: NeedleKey) {
        digest = digest - (files.removeValue(forKey: key) ?? Digest())
    }
}
