import CPosix
import Glibc
import Synchronization

/// Keeps XFS from allocating far beyond the end of one growing file.
///
/// When a write passes a file's last block, XFS allocates up to twice the file's length ahead. That
/// space is not free while the file is open, nor afterwards if `fallocate` was ever called on it.
/// So this type allocates ahead itself, in small steps. An extent size hint alone would not do,
/// because a file that has data cannot be given one. Failures are ignored, since the write that
/// follows reports a full disk.
struct XFSAllocation: ~Copyable {
    /// The type number of XFS in `statfs(2)`.
    fileprivate static let type: Int64 = 0x5846_5342
    /// XFS itself allocates no more than this ahead of a file that is smaller.
    fileprivate static let smallestStep: UInt64 = 64 << 10
    private static let largestStep: UInt64 = 8 << 20

    /// The offset up to which a write needs no system call; `.max` on other file systems.
    private let allocatedEnd = Atomic(XFSAllocation.smallestStep)
    private let isEnabled: Atomic<Bool>

    /// Creates the state for an open file.
    ///
    /// A new file needs no steps until it is preallocated, because XFS trims it when it is closed.
    init(isExistingFile: Bool) { isEnabled = Atomic(isExistingFile) }

    /// Returns how much to allocate ahead of a file, so that its extents grow with it.
    fileprivate static func step(after length: UInt64) -> UInt64 {
        min(max(length / 64, smallestStep), largestStep)
    }

    /// Allocates the next step if a write passes the end of what is allocated.
    func willWrite(_ descriptor: CInt, at offset: UInt64, length: UInt64) {
        let end = offset + length
        guard end > allocatedEnd.load(ordering: .relaxed), isEnabled.load(ordering: .relaxed)
        else { return }
        let system = weed_file_system_of(descriptor)
        guard system.type == Self.type else { return allocatedEnd.store(.max, ordering: .relaxed) }
        // A step takes at most 1/256 of the free space, which must suffice for the deletes of all
        // volumes.
        let step = min(Self.step(after: end), system.available_blocks * system.block_bytes / 256)
        guard weed_reserve(descriptor, off_t(offset), off_t(length + step)) == 0 else { return }
        allocatedEnd.store(end + step, ordering: .relaxed)
    }

    /// Gives an empty file an extent size hint before space is reserved for it.
    ///
    /// XFS never allocates ahead of a file that has such a hint. The hint also tells
    /// `releaseSpeculativeSpace()` after a restart that the reservation was intended.
    func willReserve(_ descriptor: CInt, at offset: UInt64) {
        isEnabled.store(true, ordering: .relaxed)
        guard offset == 0 else { return }
        let system = weed_file_system_of(descriptor)
        guard system.type == Self.type, weed_has_extent_hint(descriptor) == 0 else { return }
        _ = weed_set_extent_hint(descriptor, UInt32(system.block_bytes))
    }

    func didReserve(upTo end: UInt64) { allocatedEnd.max(end, ordering: .relaxed) }

    /// Forgets the allocation, because a truncation frees all blocks beyond the end.
    func didTruncate() { allocatedEnd.store(Self.smallestStep, ordering: .relaxed) }
}

extension DiskFile {
    /// Frees the space that XFS has allocated beyond the end, and keeps the modification time.
    ///
    /// Call it before the first write, while nothing else can write to the file. A reservation
    /// stays if ``reserve(at:length:)`` made it, or if it is larger than what XFS would allocate.
    package func releaseSpeculativeSpace() {
        guard let descriptor = systemDescriptor else { return }
        let system = weed_file_system_of(descriptor)
        var status = stat()
        guard system.type == XFSAllocation.type, weed_has_extent_hint(descriptor) == 0,
            fcntl(descriptor, F_GETFL) & O_ACCMODE == O_RDWR, unsafe fstat(descriptor, &status) == 0
        else { return }
        let length = UInt64(status.st_size)
        let taken = UInt64(status.st_blocks) * 512
        // The margin allows for rounding, and for the blocks that list the extents.
        let used = length + length / 1024 + XFSAllocation.smallestStep
        let largestExtent = system.block_bytes << 21
        guard taken > used + XFSAllocation.step(after: length),
            taken <= used + min(2 * length, largestExtent)
        else { return }
        // Only the owner may set the times, so this is tried before the truncation changes them.
        let times = [status.st_atim, status.st_mtim]
        guard unsafe futimens(descriptor, times) == 0 else { return }
        try? truncate(to: length)
        _ = unsafe futimens(descriptor, times)
    }
}
