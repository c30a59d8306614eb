import Glibc
import Model
import Platform

/// A memory-mapped table of the changes in flight, which survives a crash of the process.
///
/// Setting and clearing a slot needs no system call. A slot found set at startup marks an
/// interrupted change, which may have reached only some replicas. Guarded by the lock of
/// ``HintLog``.
@safe final class InFlightTable {
    static let name = "copies.underway"
    /// The maximum number of changes in flight.
    static let slots = 16_384
    private static let slotBytes = 32
    private static let bytes = slots * slotBytes

    private let path: String
    private let memory: UnsafeMutableRawPointer

    /// Maps the table's file in `directory`, creating it if needed, and appends the file ids of
    /// interrupted changes to `found`; blocks on disk I/O.
    convenience init(in directory: String, found: inout [FileID]) throws(InFlightTableError) {
        try self.init(path: directory + "/" + InFlightTable.name)
        found += (0..<InFlightTable.slots).compactMap(read)
    }

    private init(path: String) throws(InFlightTableError) {
        self.path = path
        let descriptor = unsafe open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0o644)
        guard descriptor >= 0 else {
            throw InFlightTableError(call: "open", path: path, code: errno)
        }
        defer { close(descriptor) }
        // Preallocate the blocks, or touching a page on a full disk would crash the process.
        let code = posix_fallocate(descriptor, 0, off_t(InFlightTable.bytes))
        guard code == 0 else { throw InFlightTableError(call: "fallocate", path: path, code: code) }
        let mapped = unsafe mmap(
            nil, InFlightTable.bytes, PROT_READ | PROT_WRITE, MAP_SHARED, descriptor, 0)
        guard let mapped = unsafe mapped, unsafe mapped != MAP_FAILED else {
            throw InFlightTableError(call: "mmap", path: path, code: errno)
        }
        unsafe memory = mapped
    }

    deinit { unsafe munmap(memory, InFlightTable.bytes) }

    /// Returns a table without changes that takes the place of this one; blocks.
    ///
    /// It has a new file if there is room, because only an empty one can be exempted from the
    /// copy-on-write of btrfs, under which a full disk would crash the process.
    func emptied() -> InFlightTable {
        let disk = PosixDisk()
        let new = path + ".tmp"
        do {
            try disk.createMappedFile(new)
            let table = try InFlightTable(path: new)
            try disk.rename(new, to: path)
            return table
        } catch {
            try? disk.remove(new)
            for slot in 0..<InFlightTable.slots where read(slot) != nil { clear(slot) }
            return self
        }
    }

    /// Marks a change as in flight.
    func set(_ slot: Int, _ id: FileID) {
        let base = slot * InFlightTable.slotBytes
        unsafe memory.storeBytes(of: id.key, toByteOffset: base + 8, as: UInt64.self)
        unsafe memory.storeBytes(of: id.cookie, toByteOffset: base + 16, as: UInt32.self)
        unsafe memory.storeBytes(of: id.volume, toByteOffset: base + 4, as: UInt32.self)
        // Set the valid flag last, once the slot is complete.
        unsafe memory.storeBytes(of: 1, toByteOffset: base, as: UInt32.self)
    }

    /// Clears a slot whose change has finished or has a hint.
    func clear(_ slot: Int) {
        unsafe memory.storeBytes(
            of: 0, toByteOffset: slot * InFlightTable.slotBytes, as: UInt32.self)
    }

    private func read(_ slot: Int) -> FileID? {
        let base = slot * InFlightTable.slotBytes
        guard unsafe memory.load(fromByteOffset: base, as: UInt32.self) != 0 else { return nil }
        return FileID(
            volume: unsafe memory.load(fromByteOffset: base + 4, as: UInt32.self),
            key: unsafe memory.load(fromByteOffset: base + 8, as: UInt64.self),
            cookie: unsafe memory.load(fromByteOffset: base + 16, as: UInt32.self))
    }
}

/// A failure to open or map the ``InFlightTable``.
struct InFlightTableError: Error, CustomStringConvertible {
    let call: String
    let path: String
    let code: CInt

    var description: String {
        "\(call) \(path): \(unsafe String(cString: strerror(code))); free space in that directory, "
            + "or remove the file if it is damaged"
    }
}
