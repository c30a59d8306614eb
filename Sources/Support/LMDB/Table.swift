/// A table of one environment, opened with it and valid until it closes.
public struct Table: Sendable, Hashable {
    /// LMDB's handle.
    let dbi: UInt32
    /// The serial number of the table's environment, used to reject the table in any other
    /// environment.
    let owner: UInt32
}

/// The entry and page counts of a table.
public struct TableStatistics: Sendable, Equatable {
    /// The number of key-value pairs.
    public let entries: Int
    /// Levels of the tree; 0 when empty.
    public let depth: Int
    /// The number of pages of each kind.
    public let branchPages, leafPages, overflowPages: Int
}

/// Sizes of an environment.
public struct EnvironmentStatistics: Sendable, Equatable {
    /// The page size in bytes.
    public let pageSize: Int
    /// Bytes that may be used before the map grows.
    public let mapSize: Int
    /// The size of the used part of the file in bytes, including free pages within that part.
    public let usedBytes: Int
    /// Number of the last committed write transaction.
    public let lastTransaction: Int
    /// The largest number of reader slots that were in use at once, and their limit.
    public let readers, maxReaders: Int
}
