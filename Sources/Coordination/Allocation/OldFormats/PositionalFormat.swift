import Model
import WireMessages

/// Converts between today's state and the format of releases 0.1 to 0.7, whose fields have no numbers.
///
/// The reader must stay, since stored data of every release opens. The writers are needed only for as
/// long as a rolling upgrade can start from 0.7.
enum PositionalFormat {
    /// The first version of a snapshot with replica sets, and the first with a catalog.
    private static let replicaSetsVersion: UInt8 = 2
    private static let catalogVersion: UInt8 = 3
    /// The version of 0.7, whose layout is still that of ``catalogVersion``.
    private static let lastVersion: UInt8 = 8
    /// The kind of 0.7's command that changes the catalog; those from 10 on have the same layout.
    private static let changeKind: UInt8 = 15

    // MARK: Reading

    /// Decodes a snapshot, apart from its pages.
    static func state(in bytes: [UInt8]) throws(MasterCodingError) -> Stored_State {
        var input = ByteReader(bytes, faults: MasterFaults())
        let version = try input.integer(UInt8.self)
        guard (1...lastVersion).contains(version) else {
            throw .version(found: version, expected: MasterState.version)
        }
        var state = Stored_State()
        state.predecessor = try input.text()
        state.maxVolumeID = try input.integer()
        state.keyCeiling = try input.integer()
        for _ in 0..<(try input.integer(UInt16.self)) {
            var allocation = Stored_Allocation()
            allocation.requestHigh = try input.integer()
            allocation.requestLow = try input.integer()
            allocation.first = try input.integer()
            allocation.count = try input.integer()
            state.allocations.append(allocation)
        }
        if version >= replicaSetsVersion {
            for set in try replicaSets(in: &input) {
                switch ReservedIDs.command(setting: set.volumeID, to: set.members) {
                case .setDrains: state.drains = set.marks
                case .setNote(let note, let bytes): state.notes.append(Stored_Note(note, bytes))
                default: state.legacyMembers.append(set)
                }
            }
            state.legacyCopies = try replicaSets(in: &input)
        }
        if version >= catalogVersion {
            state.catalogAuthority = try input.integer()
            guard state.catalogAuthority != 0 else { throw .contradictory }
        }
        try input.end()
        return state
    }

    private static func replicaSets(
        in input: inout ByteReader<MasterFaults>
    ) throws(MasterCodingError) -> [Stored_ReplicaSet] {
        var sets: [Stored_ReplicaSet] = []
        for _ in 0..<(try input.integer(UInt32.self)) {
            var set = Stored_ReplicaSet()
            set.volumeID = try input.integer()
            set.marks = try input.marks().map(\.bits)
            sets.append(set)
        }
        return sets
    }

    // MARK: Writing

    static func encode(_ command: MasterCommand) -> [UInt8] {
        switch command {
        case .setDrains(let marks):
            MasterCommand.setLegacyMembers(ReservedIDs.drains, marks).encoded
        case .setNote(let note, let bytes):
            MasterCommand.setLegacyMembers(ReservedIDs.id(of: note), ReservedIDs.marks(for: bytes))
                .encoded
        case .changeCatalog(let changes):
            MasterCommand.entry(kind: changeKind) { out in
                var rows = RowWriter()
                for change in changes { rows.put(change) }
                out.put(block: rows.bytes)
            }
        default: command.encoded
        }
    }

    /// Encodes a snapshot, apart from its pages.
    static func encode(_ state: MasterState) -> [UInt8] {
        var members = state.legacyMembership.members
        members[ReservedIDs.drains] = state.drains
        for note in MasterNote.allCases {
            members[ReservedIDs.id(of: note)] = ReservedIDs.marks(for: state[note])
        }
        let tables = [members.filter { !$0.value.isEmpty }, state.legacyMembership.expected]
        // 0.7 refuses a snapshot whose version promises a part that is empty.
        var version = tables.allSatisfy(\.isEmpty) ? 1 : replicaSetsVersion
        if state.catalog.isEnabled { version = lastVersion }

        var out = ByteWriter()
        out.put(version)
        out.put(state.predecessor ?? "")
        out.put(state.maxVolumeID)
        out.put(state.keyCeiling)
        out.put(UInt16(state.allocations.count))
        for allocation in state.allocations {
            out.put(allocation.request.high)
            out.put(allocation.request.low)
            out.put(allocation.first)
            out.put(allocation.count)
        }
        for table in tables where version >= replicaSetsVersion {
            out.put(UInt32(table.count))
            for set in Stored_ReplicaSet.list(table) {
                out.put(set.volumeID)
                out.put(marks: set.members)
            }
        }
        if version >= catalogVersion { out.put(state.catalog.authority) }
        return out.bytes
    }

    /// Converts one of ``Catalog/encodedPages``.
    static func convert(page: [UInt8]) -> [UInt8] {
        guard let contents = try? PageContents(decoding: page) else {
            preconditionFailure("the catalog holds a page that it cannot decode")
        }
        var out = RowWriter()
        for row in contents.volumes { out.put(row) }
        for row in contents.directories { out.put(row) }
        for rule in contents.rules { out.put(rule) }
        if let site = contents.site { out.put(site) }
        return out.bytes
    }
}
