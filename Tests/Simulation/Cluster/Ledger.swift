import Model

/// The newest acknowledged change of each key, and the disks that have it.
///
/// The ledger learns only from client replies and from the content of disks. It never sees a role, a mode or an
/// epoch, so it cannot share a wrong belief with the product.
final class Ledger {
    /// Numbers a disk, which keeps its number when it is restored or taken out of its machine.
    typealias DiskNumber = Int

    /// What a disk has under one key.
    struct Record: Equatable {
        var content: Content
        var isTombstone = false
        /// Where the file is in a base; the disk has it only while the shards do.
        var place: BasePlace?
    }

    /// What made the content of a disk change.
    enum Cause {
        /// A fault, or an operator's explicit command.
        case outside
        /// The product; a merge may choose the wrong version, and then has to save the right one.
        case product(isMerge: Bool)
    }

    /// What clients have been told about one key.
    struct Promise {
        /// The acknowledged change that began last.
        let change: Operation
        /// The disks that have acknowledged the change or served it since.
        var holders: Set<DiskNumber>
        /// When a fault last took the change from a disk.
        var lastFault: Ticks?
        /// The disks that were restored since, which may lack a deleted file only by their age.
        var restored: Set<DiskNumber> = []
        /// Those of them that still have a record from before every change that may be current.
        var predating: Set<DiskNumber> = []
    }

    /// The loss of the last copy of a change.
    struct Loss {
        let key: Int
        let promise: Promise
        let record: Record
        /// What the disk has instead; `nil` if it has no replica any more.
        let replacement: Content?
        let isMerge: Bool
        let wasHolder: Bool
    }

    private struct Key {
        var promise: Promise?
        /// The changes that the promised one does not supersede, itself included.
        var candidates: [Operation] = []
    }

    private struct Entry {
        var keys = [Key](repeating: Key(), count: History.keyCount)
        var disks: [DiskNumber: [Record]] = [:]
    }

    private var volumes: [VolumeID: Entry] = [:]
    private let now: () -> Ticks
    private let mayHaveExpired: (Operation) -> Bool

    init(now: @escaping () -> Ticks, mayHaveExpired: @escaping (Operation) -> Bool) {
        self.now = now
        self.mayHaveExpired = mayHaveExpired
    }

    // MARK: Clients

    /// Notes a change that may take effect from now on; returns whether a later one had superseded it.
    @discardableResult
    func admit(_ change: Operation) -> Bool {
        guard
            key(change.key, of: change.volume)?.candidates.contains(where: { $0 === change })
                != true
        else { return false }
        volumes[change.volume, default: Entry()].keys[change.key].candidates.append(change)
        return true
    }

    func acknowledge(_ change: Operation) {
        guard var key = key(change.key, of: change.volume),
            (key.promise?.change.began ?? 0) <= change.began
        else { return }
        key.promise = Promise(change: change, holders: change.disks)
        key.candidates.removeAll { $0.ended < change.began }
        volumes[change.volume]?.keys[change.key] = key
    }

    /// Notes that clients are sent to a disk, whose server may pass their reads on to another.
    func noteServing(_ disk: DiskNumber, of id: VolumeID, forwardsReads: Bool = false) {
        for key in 0..<History.keyCount where disks(having: key, of: id).contains(disk) {
            let isBlank = record(key, on: disk, of: id) == Record(content: .absent)
            if isBlank || forwardsReads, promise(key, of: id)?.restored.contains(disk) == true {
                continue
            }
            // The tombstone in an older snapshot is that of an earlier delete.
            if promise(key, of: id)?.predating.contains(disk) == true { continue }
            volumes[id]?.keys[key].promise?.holders.insert(disk)
        }
    }

    // MARK: Disks

    func records(on disk: DiskNumber) -> [VolumeID: [Record]] {
        volumes.compactMapValues { $0.disks[disk] }
    }

    func records(of id: VolumeID) -> [(disk: DiskNumber, records: [Record])] {
        (volumes[id]?.disks ?? [:]).map { ($0, $1) }.sorted { $0.disk < $1.disk }
    }

    /// Replaces what is known of a whole disk; it has acknowledged nothing of its new content.
    func replace(_ disk: DiskNumber, with records: [VolumeID: [Record]], takenAt: Ticks) {
        for id in volumes.keys {
            observe(nil, on: disk, of: id, .outside)
            observe(records[id], on: disk, of: id, .outside)
            for key in 0..<History.keyCount {
                volumes[id]?.keys[key].promise?.restored.insert(disk)
                if self.key(key, of: id)?.candidates.allSatisfy({ takenAt < $0.began }) == true {
                    volumes[id]?.keys[key].promise?.predating.insert(disk)
                }
            }
        }
    }

    /// Takes what a disk has of a volume now, `nil` for no replica; returns the changes that this loses.
    @discardableResult
    func observe(
        _ records: [Record]?, on disk: DiskNumber, of id: VolumeID, _ cause: Cause
    ) -> [Loss] {
        let before = volumes[id]?.disks[disk]
        guard before != records else { return [] }
        volumes[id, default: Entry()].disks[disk] = records
        guard let before else { return [] }
        for key in before.indices where before[key] != records?[key] {
            volumes[id]?.keys[key].promise?.predating.remove(disk)
        }
        return before.indices.compactMap { key in
            guard let promise = promise(key, of: id), isCurrent(before[key].content, key, of: id),
                case let others = disks(having: key, of: id), !others.contains(disk)
            else { return nil }
            volumes[id]?.keys[key].promise?.holders.remove(disk)
            guard case .product(let isMerge) = cause else {
                noteFault(taking: before[key].content, key, of: id)
                return nil
            }
            let wasHolder = promise.holders.contains(disk)
            guard others.isEmpty || (isMerge && wasHolder) else {
                // The product relies on the other copies from now on.
                if wasHolder, promise.holders.isDisjoint(with: others) {
                    volumes[id]?.keys[key].promise?.holders.formUnion(others)
                }
                return nil
            }
            return Loss(
                key: key, promise: promise, record: before[key], replacement: records?[key].content,
                isMerge: isMerge,
                wasHolder: wasHolder)
        }
    }

    /// A fault that takes the last copy of the promised change ends the promise, whatever failed changes remain.
    private func noteFault(taking content: Content, _ key: Int, of id: VolumeID) {
        guard let change = promise(key, of: id)?.change else { return }
        volumes[id]?.keys[key].promise?.lastFault = now()
        let promised: Content = change.isDelete ? .absent : .file(change.fileNumber)
        let isKept = volumes[id]?.disks.values.contains { $0[key].content == promised } == true
        var others = Set(disks(having: key, of: id))
        // A snapshot that lacks the file only by its age is no copy of a delete beside the promised put.
        if !change.isDelete, content != .absent {
            others.subtract(promise(key, of: id)?.predating ?? [])
        }
        if (content == promised && !isKept) || others.isEmpty { release(key, of: id) }
    }

    // MARK: Questions

    /// `nil` if nothing was acknowledged, or the file may have expired.
    func promise(_ number: Int, of id: VolumeID) -> Promise? {
        key(number, of: id)?.promise.flatMap { mayHaveExpired($0.change) ? nil : $0 }
    }

    /// Gives up a promise to which an excuse has applied, or that a fault has broken.
    func release(_ key: Int, of id: VolumeID) { volumes[id]?.keys[key].promise = nil }

    /// Whether a content is that of the promised change, or of one that may have come after it.
    func isCurrent(_ content: Content, _ number: Int, of id: VolumeID) -> Bool {
        key(number, of: id)?.candidates.contains { change in
            guard change.hasEffect else { return false }
            return change.isDelete
                ? content == .absent
                : content == .file(change.fileNumber)
                    || (content == .absent && mayHaveExpired(change))
        } ?? false
    }

    /// Whether a change that failed or overlapped has left a second version that may be current.
    func hasSeveralVersions(_ number: Int, of id: VolumeID) -> Bool {
        (key(number, of: id)?.candidates.count(where: \.hasEffect) ?? 0) > 1
    }

    func record(_ key: Int, on disk: DiskNumber, of id: VolumeID) -> Record? {
        volumes[id]?.disks[disk]?[key]
    }

    /// What all disks have under a key.
    func contents(_ key: Int, of id: VolumeID) -> [Content] {
        volumes[id]?.disks.values.map { $0[key].content } ?? []
    }

    private func disks(having key: Int, of id: VolumeID) -> [DiskNumber] {
        (volumes[id]?.disks ?? [:]).filter { isCurrent($0.value[key].content, key, of: id) }
            .map(\.key)
    }

    private func key(_ number: Int, of id: VolumeID) -> Key? { volumes[id]?.keys[number] }
}
