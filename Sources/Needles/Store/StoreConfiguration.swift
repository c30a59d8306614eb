package import Model
public import Platform

/// What a store is made of.
public struct StoreConfiguration: Sendable {
    /// One place for volumes.
    public struct Directory: Sendable {
        /// The data files' directory; made if it does not exist.
        public var path: String
        /// The index files' directory; `nil` for the same.
        public var indexPath: String?
        /// How many volumes it may hold; 0: as many as its file system has room for when all are
        /// full, and some more than there are while bytes are free;
        /// ``asNeeded``: always some more than there are, while its disk takes any.
        public var maxVolumes: Int
        /// For ``maxVolumes``: volumes are many because collections are, and most stay small.
        public static let asNeeded = -1
        /// Disk type; empty for `hdd`.
        public var diskType: String
        /// Its own floor in place of ``StoreConfiguration/freeSpaceFloor``.
        package var freeSpaceFloor: FreeSpaceFloor?
        /// Whether the floor rises by what a compaction of the largest volume on its disk needs.
        package var keepsRoomToVacuum = false

        /// A place for volumes.
        public init(
            path: String, maxVolumes: Int, diskType: String = "", indexPath: String? = nil
        ) {
            self.path = path
            self.maxVolumes = maxVolumes
            self.diskType = diskType
            self.indexPath = indexPath
        }
    }

    /// Where volumes lie.
    ///
    /// At least one.
    public var directories: [Directory]
    /// When an answered write is on disk.
    public var sync: SyncMode = .always
    /// Bytes a second that compaction may copy; 0 is no limit.
    public var compactionBytesPerSecond = 0
    /// Bytes a second for all maintenance together; 0 is no limit.
    public var maintenanceBytesPerSecond = 0
    /// Bytes a second above which large files are written past the page cache; 0 is no limit.
    public var cachedBytesPerSecond = 200 << 20
    /// Threads that write and sync.
    ///
    /// Each directory has up to so many, which its volumes share.
    public var commitThreads = 8
    /// How long opening waits for indexes to be rebuilt; the rest goes on while other volumes
    /// serve.
    public var openWaitSeconds = 5.0
    /// Bytes a full volume takes: with `maxVolumes` 0 the number of volumes follows from it.
    public var volumeSizeLimit: UInt64 = 30720 << 20
    /// Free space below which a directory takes no new volumes and its volumes take no writes, until
    /// there is a tenth more than that.
    public var freeSpaceFloor = FreeSpaceFloor.percent(1)
    /// Seconds after which needles outside the index are brought into it, however few.
    public var checkpointSeconds = 30
    /// Seconds that a stop may take to write the original's index files.
    ///
    /// Volumes without one are read by it all the same, but for empty files and some of its tools.
    public var legacyIndexSeconds = 5.0
    /// The file system.
    ///
    /// Simulations have their own.
    public var disk: any Disk = PosixDisk()
    /// Whether each directory sets space aside, so that deletes and compactions work on a full disk.
    package var keepsReserveFile = false
    /// Whether the directories record each other's volumes, so that a lost one is noticed.
    package var keepsInventory = false
    /// How long a call may wait for a disk before its directory counts as stalled.
    ///
    /// With it the store serves event loops: statuses, capacities and cached reads never wait for a disk.
    package var stallTimeout: Duration?
    /// What messages call the settings.
    package var settingNames = SettingNames.properties
    /// What the masters remember of the directories of this server.
    package var recalledDirectories: [DirectoryRecord] = []

    /// A store in some directories, else by default.
    public init(directories: [Directory]) {
        self.directories = directories
    }

    /// The files of a volume in one of the directories.
    func paths(_ directory: Int, _ name: VolumeName) -> VolumePaths {
        let directory = directories[directory]
        return VolumePaths(
            directory: directory.path, indexDirectory: directory.indexPath ?? directory.path,
            name: name)
    }
}

/// Free space below which a directory takes no new volumes and no writes.
public enum FreeSpaceFloor: Sendable, Equatable, CustomStringConvertible {
    /// A share of the disk, 0 to 100.
    case percent(Double)
    /// A number of bytes.
    case bytes(UInt64)

    /// As the flag is written: `1%` or `10MiB`.
    public var description: String {
        switch self {
        case .percent(let percent):
            percent == percent.rounded() && percent <= 100
                ? "\(UInt8(max(percent, 0)))%" : "\(percent)%"
        case .bytes(let bytes):
            bytes >= 1 << 20 ? "\(bytes >> 20)MiB" : "\(bytes)B"
        }
    }

    /// The floor in bytes of a disk with so many.
    func bytes(of total: UInt64) -> UInt64 {
        switch self {
        case .percent(let percent):
            UInt64(exactly: (Double(total) * min(max(percent, 0), 100) / 100).rounded(.down))
                ?? total
        case .bytes(let bytes): bytes
        }
    }
}

/// Space and state of one directory.
public struct DirectoryStatus: Sendable, Equatable {
    /// The directory.
    public let path: String
    /// Bytes in all, used, and free for an ordinary user.
    public let all, used, free: UInt64
    /// Why it takes no new volumes and no writes; `nil` when it does.
    public let problem: String?

    /// A status.
    public init(path: String, all: UInt64, used: UInt64, free: UInt64, problem: String?) {
        self.path = path
        self.all = all
        self.used = used
        self.free = free
        self.problem = problem
    }
}

/// Where a volume is in its life on this server.
public enum VolumeLookup: Sendable {
    /// It serves.
    case open(Volume)
    /// Its index is being built: ask again in a moment.
    case opening
    /// Its files are here but cannot be used; the text says why.
    case failed(String)
    /// It is not here, but may be when a directory can be used again, or is here in a form that is not
    /// served; the text says what to do.
    case outOfReach(String)
    /// It is not here.
    case absent
}
