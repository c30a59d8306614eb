import CLMDB
import Glibc

/// The read transactions of all processes, as the lock file lists them.
struct ReaderTable {
    /// The transaction id of the oldest snapshot that is being read.
    ///
    /// Pages that later transactions freed cannot be reused yet.
    private(set) var oldestSnapshot: Int?
    /// Slots that other processes occupy.
    private var foreignSlots = 0
    private var slots: UInt32 = 0

    /// Frees the slots of processes that died, and reads the rest.
    init(_ handle: EnvironmentHandle) {
        _ = unsafe mdb_reader_check(handle.raw, nil)
        var found = ReaderTable()
        _ = unsafe mdb_env_get_maxreaders(handle.raw, &found.slots)
        _ = unsafe withUnsafeMutablePointer(to: &found) { table in
            unsafe mdb_reader_list(
                handle.raw,
                { line, context in
                    guard let line = unsafe line, let context = unsafe context else { return 0 }
                    let text = unsafe String(cString: line)
                    unsafe context.assumingMemoryBound(to: ReaderTable.self).pointee.add(text)
                    return 0
                }, table)
        }
        self = found
    }

    private init() {}

    /// Whether other processes occupy so many slots that this one may run out.
    var isCrowded: Bool { foreignSlots > Int(slots) / 2 }

    /// Parses one line of `mdb_reader_list`, and updates `foreignSlots` and `oldestSnapshot`.
    ///
    /// The line holds a process id, a thread id and a transaction id, which is `-` for an idle
    /// slot.
    private mutating func add(_ line: String) {
        let fields = line.utf8.split { $0 <= 0x20 }.map { Int(Substring($0)) }
        guard fields.count == 3, let pid = fields[0] else { return }
        if pid != Int(getpid()) { foreignSlots += 1 }
        if let snapshot = fields[2] { oldestSnapshot = min(snapshot, oldestSnapshot ?? .max) }
    }
}
