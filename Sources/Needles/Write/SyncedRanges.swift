import Bytes
import Locks
import Model
import Platform

/// Records how far the data files of one directory are synced, so that recovery can tell damage
/// from a torn write.
///
/// A range is written after the sync that it tells of, and is itself synced only once a second. It
/// can therefore be too short, but never too long, which is why every failure is ignored.
/// `docs/internals/format.md` has the format.
final class SyncedRanges: Sendable {
    static let fileName = "volumes.synced"
    /// The length of a slot, which never spans two sectors.
    private static let slotBytes = 64
    /// The largest file that is read, which has a million slots.
    private static let fileLimit = 64 << 20

    private struct Slot {
        let number: Int
        /// The identity and compaction revision of the data file, which no other one shares.
        var file: (identity: UInt64, revision: UInt16)
        var range: Range<UInt64>
    }

    private struct State {
        var slots: [VolumeID: Slot] = [:]
        var freeSlots: [Int] = []
        var slotCount = 0
        var file: (any DiskFile)?
        var isDirty = false
        var hasSyncedName = false
    }

    private let directory: String
    private let disk: any Disk
    private let identify: @Sendable (String) -> UInt64
    private let state: Mutex<State>

    private var path: String { "\(directory)/\(Self.fileName)" }

    /// Reads the directory's file; `identify` returns the identity of a data file, or 0.
    init(
        in directory: String, on disk: any Disk,
        identify: @escaping @Sendable (String) -> UInt64 = FileIdentity.of
    ) {
        self.directory = directory
        self.disk = disk
        self.identify = identify
        let stored = try? disk.readFile("\(directory)/\(Self.fileName)", limit: Self.fileLimit)
        var bytes = ByteBuffer(bytes: stored ?? [])
        var state = State()
        // The slots of volumes that are gone are used again.
        let files = stored == nil ? nil : try? disk.list(directory).filter { $0.hasSuffix(".dat") }
        let present = files.map {
            Set($0.compactMap { VolumePaths.name(ofStem: String($0.dropLast(4)))?.id })
        }
        while let slot = bytes.readSlice(length: Self.slotBytes) {
            if let (id, slot) = Self.decode(slot, number: state.slotCount),
                present?.contains(id) != false, state.slots[id] == nil
            {
                state.slots[id] = slot
            } else {
                state.freeSlots.append(state.slotCount)
            }
            state.slotCount += 1
        }
        self.state = Mutex(state)
    }

    /// Returns the range of a data file in which every record is known to have been synced.
    func range(of data: DataFile, at paths: VolumePaths) -> Range<UInt64>? {
        guard let slot = state.withLock({ $0.slots[data.volume] }),
            slot.file == file(of: data, at: paths)
        else { return nil }
        return slot.range
    }

    /// Notes that a sync has made the records in `range` durable.
    func note(_ range: Range<UInt64>, of data: DataFile, at paths: VolumePaths) {
        let identified = file(of: data, at: paths)
        guard identified.identity != 0, let file = openFile() else { return }
        let slot = state.withLock { state in
            let number =
                state.slots[data.volume]?.number ?? state.freeSlots.popLast() ?? state.slotCount
            let slot = Slot(number: number, file: identified, range: range)
            state.slotCount = max(state.slotCount, number + 1)
            state.slots[data.volume] = slot
            return slot
        }
        let bytes = Self.encode(slot, of: data.volume)
        try? file.write(bytes.readableBytesSpan, at: UInt64(slot.number * Self.slotBytes))
        state.withLock { $0.isDirty = true }
    }

    /// Makes the noted ranges durable; blocks.
    func sync() {
        let (file, hasSyncedName) = state.withLock {
            (exchange(&$0.isDirty, with: false) ? $0.file : nil, $0.hasSyncedName)
        }
        guard let file, (try? file.sync()) != nil, !hasSyncedName,
            (try? disk.syncDirectory(directory)) != nil
        else { return }
        state.withLock { $0.hasSyncedName = true }
    }

    private func file(of data: DataFile, at paths: VolumePaths)
        -> (identity: UInt64, revision: UInt16)
    {
        var identity = data.identity.load(ordering: .relaxed)
        if identity == 0 {
            identity = identify(paths.data)
            data.identity.store(identity, ordering: .relaxed)
        }
        return (identity, data.superBlock.revision)
    }

    private func openFile() -> (any DiskFile)? {
        if let file = state.withLock({ $0.file }) { return file }
        let file = try? disk.open(path, disk.exists(path) ? .readWrite : .create)
        return state.withLock {
            $0.file = $0.file ?? file
            return $0.file
        }
    }

    private static func encode(_ slot: Slot, of id: VolumeID) -> ByteBuffer {
        var bytes = ByteBuffer(capacity: slotBytes)
        bytes.writeInteger(UInt32(id))
        bytes.writeInteger(UInt32(slot.file.revision))
        bytes.writeInteger(slot.file.identity)
        bytes.writeInteger(slot.range.lowerBound)
        bytes.writeInteger(slot.range.upperBound)
        bytes.writeRepeatingByte(0, count: slotBytes - 4 - bytes.readableBytes)
        bytes.writeInteger(CRC32C.checksum(bytes.readableBytesSpan))
        return bytes
    }

    private static func decode(_ stored: ByteBuffer, number: Int) -> (VolumeID, Slot)? {
        var rest = stored
        guard var bytes = rest.readSlice(length: slotBytes - 4),
            rest.readInteger(as: UInt32.self) == CRC32C.checksum(bytes.readableBytesSpan),
            let (id, revision, identity, start, end) = bytes.readMultipleIntegers(
                as: (UInt32, UInt32, UInt64, UInt64, UInt64).self),
            start <= end, end <= IndexEntry.largestOffset
        else { return nil }
        let file = (identity, UInt16(truncatingIfNeeded: revision))
        return (VolumeID(id), Slot(number: number, file: file, range: start..<end))
    }
}
