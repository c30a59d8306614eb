package import Model
public import Platform

/// The settings of a ``VolumeStore``.
public struct StoreConfiguration: Sendable {
    /// The settings of one volume directory.
    public struct Directory: Sendable {
        /// The directory of the data files, which is created if necessary.
        public var path: String
        /// The directory of the index files; `nil` means ``path``.
        public var indexPath: String?
        /// The maximum number of volumes in the directory.
        ///
        /// The values 0 and ``asNeeded`` select an automatic limit. With 0, the limit is the number
        /// of full volumes that fit on the disk, but it stays a little above the current number of
        /// volumes while the disk has free space.
        public var maxVolumes: Int
        /// A ``maxVolumes`` value with which the limit grows as volumes are created.
        ///
        /// It suits stores with many small collections.
        public static let asNeeded = -1
        /// Disk type; empty for `hdd`.
        public var diskType: String
        /// Overrides ``StoreConfiguration/freeSpaceFloor`` for this directory.
        package var freeSpaceFloor: FreeSpaceFloor?
        /// Whether the free-space floor is raised by the space needed to compact the largest
        /// volume.
        package var keepsRoomToVacuum = false
        /// Why the directory must be neither created nor used, as when its disk is not mounted.
        package var absence: String?
        /// Whether the directory is a ``BlobStore``, which shares it with no numbered volume.
        var holdsBlobs = false

        /// Creates the settings of a directory.
        public init(
            path: String, maxVolumes: Int, diskType: String = "", indexPath: String? = nil
        ) {
            self.path = path
            self.maxVolumes = maxVolumes
            self.diskType = diskType
            self.indexPath = indexPath
        }
    }

    /// The volume directories; at least one is required.
    public var directories: [Directory]
    /// When writes become durable.
    public var sync: SyncMode = .always
    /// The rate limit of a compaction; 0 means no limit.
    public var compactionBytesPerSecond = 0
    /// The combined rate limit of compactions, volume copies and verification; 0 means no limit.
    public var maintenanceBytesPerSecond = 0
    /// The write rate above which large files bypass the page cache; 0 means never.
    public var cachedBytesPerSecond = 200 << 20
    /// The maximum number of threads per directory that write and sync.
    public var commitThreads = 8
    /// How long opening the store waits for index rebuilds; unfinished ones continue in the
    /// background.
    public var openWaitSeconds = 5.0
    /// The size of a full volume in bytes, used to compute how many volumes fit if `maxVolumes` is
    /// 0.
    public var volumeSizeLimit: UInt64 = 30720 << 20
    /// The free space below which a directory refuses writes and new volumes.
    ///
    /// Writes resume at 10% above the floor.
    public var freeSpaceFloor = FreeSpaceFloor.percent(1)
    /// The interval between periodic checkpoints.
    public var checkpointSeconds = 30
    /// The time limit for writing SeaweedFS index files at shutdown.
    ///
    /// Without an index file, SeaweedFS still reads a volume, but loses its empty files, and some
    /// of its tools do not work.
    public var legacyIndexSeconds = 5.0
    /// Whether values that were read in the last minute are copied from a mapping of their file.
    ///
    /// That saves `value(at:)`, `blockingValue(at:)` and the scans a system call. Each copy is
    /// verified, and a truncated file or a bad sector still gives an error. If the kernel has
    /// dropped such a value from its cache, the caller's thread waits for the disk.
    ///
    /// The first read installs a handler of `SIGBUS`, which passes other faults on to the earlier
    /// handler. A handler that the program installs later must do the same.
    public var mapsDataFiles = false
    /// The file system, which simulations replace.
    public var disk: any Disk = PosixDisk()
    /// Whether each directory sets space aside, so that deletes and compactions work on a full disk.
    package var keepsReserveFile = false
    /// Whether the store keeps an ``Inventory``, which detects a lost or replaced directory.
    package var keepsInventory = false
    /// Whether the store's owner serves SeaweedFS's shards, which are otherwise reported as unserved.
    package var servesUnconvertedShards = false
    /// How long a disk operation may take before its directory counts as stalled.
    ///
    /// If this is `nil`, stalls are not detected. If it is set, status and capacity queries and
    /// cached reads never wait for a disk, and so are safe to call on an event loop.
    package var stallTimeout: Duration?
    /// Seconds between test reads of an idle disk, or 0 for none; they need a ``stallTimeout``.
    package var probeSeconds = 20
    /// The limits that the resources of the process set on the volumes of all directories together.
    package var volumeLimits: [VolumeLimit] = []
    /// Supplies the bases of thin replicas, which are not served without it.
    package var bases: BaseProvider?
    package var settingNames = SettingNames.properties
    /// The directory contents that the masters remember for this server; see ``Inventory``.
    package var recalledDirectories: [DirectoryRecord] = []
    /// The directory of a master in the same process, which also keeps the ``RunCounts``.
    package var masterDirectory: String?
    /// Why the store's only directory must not be touched.
    ///
    /// The store then opens without volumes, and keeps its own files in ``masterDirectory``.
    package var obstacle: String?

    /// Creates a configuration with default settings.
    public init(directories: [Directory]) {
        self.directories = directories
    }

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

    /// The floor in the syntax of the command-line flag, such as `1%` or `10MiB`.
    public var description: String {
        switch self {
        case .percent(let percent):
            percent == percent.rounded() && percent <= 100
                ? "\(UInt8(max(percent, 0)))%" : "\(percent)%"
        case .bytes(let bytes):
            bytes >= 1 << 20 ? "\(bytes >> 20)MiB" : "\(bytes)B"
        }
    }

    /// Returns the floor in bytes for a disk of `total` bytes.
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
package struct DirectoryStatus: Sendable, Equatable {
    /// The directory.
    package let path: String
    /// The total and used bytes, and the bytes available to an unprivileged user.
    package let all, used, free: UInt64
    /// The reason why the directory refuses writes and new volumes, if it does.
    package let problem: String?
    /// Whether writes fail although the disk has room.
    package var failsWrites = false

    /// Creates a status.
    package init(path: String, all: UInt64, used: UInt64, free: UInt64, problem: String?) {
        self.path = path
        self.all = all
        self.used = used
        self.free = free
        self.problem = problem
    }
}

/// The result of looking up a volume in a store.
package enum VolumeLookup: Sendable {
    /// The volume is open.
    case open(Volume)
    /// The volume is being opened; retry shortly.
    case opening
    /// The volume's files cannot be used, for the given reason.
    case failed(String)
    /// The volume may exist, but this store cannot serve it, for the given reason.
    ///
    /// Either a disk that may hold the volume is missing or unusable, or the volume is of a kind
    /// that only SeaweedFS supports.
    case outOfReach(String)
    /// The store does not have the volume.
    case absent
}
