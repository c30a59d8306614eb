import Model

/// An error in decoding a master snapshot or log entry.
package enum MasterCodingError: Error, Sendable, Hashable, CustomStringConvertible {
    case version(found: UInt8, expected: UInt8)
    case unknownCommand(UInt8)
    case truncated(at: Int, wanted: Int, length: Int)
    case trailing(at: Int, length: Int)
    case notText(at: Int)
    case contradictory
    case invalidRow(at: Int)
    case unknownEntry(type: UInt8, index: UInt64)

    package var description: String {
        switch self {
        case .version(let found, let expected):
            "master state of version \(found), expected \(expected): written by another release"
        case .unknownCommand(let tag):
            "master log entry of unknown kind \(tag): written by a newer release"
        case .truncated(let at, let wanted, let length):
            "master state is truncated: \(wanted) bytes expected at \(at), length is \(length)"
        case .trailing(let at, let length):
            "master state has trailing data: it ends at \(at), length is \(length)"
        case .notText(let at): "master state has a string at \(at) that is not UTF-8"
        case .contradictory:
            "master state is inconsistent: allocated ids or keys exceed the recorded maximum"
        case .invalidRow(let at):
            "master catalog has an invalid row near byte \(at): written by a newer release"
        case .unknownEntry(let type, let index):
            "master log entry \(index) has unknown type \(type): written by a newer release"
        }
    }
}

/// Maps decoding failures to ``MasterCodingError``.
///
/// The format is in `docs/internals/format.md`.
struct MasterFaults: ByteFaults {
    func truncated(at position: Int, wanted: Int, length: Int) -> MasterCodingError {
        .truncated(at: position, wanted: wanted, length: length)
    }

    func trailing(at position: Int, length: Int) -> MasterCodingError {
        .trailing(at: position, length: length)
    }

    func notText(at position: Int) -> MasterCodingError { .notText(at: position) }
}

extension MasterCommand {
    /// Version of the encoding, its first byte.
    package static let version: UInt8 = 1

    /// The bytes of a log entry.
    package var encoded: [UInt8] {
        var out = ByteWriter()
        out.put(MasterCommand.version)
        switch self {
        case .succeed(let id):
            out.put(1 as UInt8)
            out.put(id)
        case .allocateVolumeIDs(let count, let request):
            out.put(2 as UInt8)
            out.put(count)
            out.put(request.high)
            out.put(request.low)
        case .raiseMaxVolumeID(let id):
            out.put(3 as UInt8)
            out.put(id)
        case .reserveKeys(let count):
            out.put(4 as UInt8)
            out.put(count)
        case .raiseKeyCeiling(let key):
            out.put(5 as UInt8)
            out.put(key)
        case .setLegacyMembers(let id, let directories):
            out.put(6 as UInt8)
            out.put(id)
            out.put(directories)
        case .clearLegacyMembers: out.put(7 as UInt8)
        case .expectCopy(let id, let directories):
            out.put(8 as UInt8)
            out.put(id)
            out.put(directories)
        case .enableCatalog(let authority):
            out.put(9 as UInt8)
            out.put(authority)
        case .changeCatalog(let changes):
            var rows = RowWriter()
            for change in changes { rows.put(change) }
            // The tag is 9 plus the newest format among the changes, so these tags begin at 10. An
            // earlier release then reports an unknown command instead of an invalid row.
            out.put(9 + (changes.map(\.format).max() ?? .catalog).rawValue)
            out.put(UInt32(rows.bytes.count))
            out.put(raw: rows.bytes)
        }
        return out.bytes
    }

    /// Decodes a Raft log entry.
    ///
    /// An unknown command is an error: skipping it would make this master diverge from the others.
    package init(decoding bytes: [UInt8]) throws(MasterCodingError) {
        var input = ByteReader(bytes, faults: MasterFaults())
        let version = try input.integer(UInt8.self)
        guard version == MasterCommand.version else {
            throw .version(found: version, expected: MasterCommand.version)
        }
        switch try input.integer(UInt8.self) {
        case 1: self = .succeed(try input.text())
        case 2:
            let count = try input.integer(UInt32.self)
            let high = try input.integer(UInt64.self)
            let low = try input.integer(UInt64.self)
            self = .allocateVolumeIDs(count: count, request: RequestID(high: high, low: low))
        case 3: self = .raiseMaxVolumeID(try input.integer())
        case 4: self = .reserveKeys(count: try input.integer())
        case 5: self = .raiseKeyCeiling(try input.integer())
        case 6: self = .setLegacyMembers(try input.integer(), try input.legacyMembers())
        case 7: self = .clearLegacyMembers
        case 8: self = .expectCopy(try input.integer(), try input.legacyMembers())
        case 9: self = .enableCatalog(authority: try input.integer())
        case 10...9 + StateFormat.newest.rawValue:
            let length = Int(try input.integer(UInt32.self))
            var rows = RowReader(Array(try input.take(length)))
            var changes: [CatalogChange] = []
            while !rows.isAtEnd { changes.append(try rows.change()) }
            self = .changeCatalog(changes)
        case let tag: throw .unknownCommand(tag)
        }
        try input.end()
    }
}

extension MasterState {
    /// Version of the encoding, its first byte.
    package static let version = versionWithoutCatalog + StateFormat.newest.rawValue
    /// The older versions of the encoding; each ``StateFormat`` from the catalog on adds one.
    ///
    /// A snapshot uses the oldest version that can represent the state, so that earlier releases
    /// can still read it.
    private static let versionWithoutCatalog: UInt8 = 2
    private static let versionWithoutLegacyMembers: UInt8 = 1

    /// The bytes of a snapshot, apart from ``pages``.
    package var encoded: [UInt8] {
        var out = ByteWriter()
        let version =
            if format == .basic, legacyMembership == LegacyMembership() {
                MasterState.versionWithoutLegacyMembers
            } else {
                MasterState.versionWithoutCatalog + format.rawValue
            }
        out.put(version)
        out.put(predecessor ?? "")
        out.put(maxVolumeID)
        out.put(keyCeiling)
        out.put(UInt16(allocations.count))
        for allocation in allocations {
            out.put(allocation.request.high)
            out.put(allocation.request.low)
            out.put(allocation.first)
            out.put(allocation.count)
        }
        guard version > MasterState.versionWithoutLegacyMembers else { return out.bytes }
        out.put(legacyMembership.members)
        out.put(legacyMembership.expected)
        guard version > MasterState.versionWithoutCatalog else { return out.bytes }
        out.put(catalog.authority)
        return out.bytes
    }

    /// The catalog's part of a snapshot.
    package var pages: [UInt64: [UInt8]] { catalog.encodedPages }

    /// Decodes ``encoded`` and ``pages``.
    package init(decoding bytes: [UInt8], pages: [UInt64: [UInt8]] = [:]) throws(MasterCodingError)
    {
        var input = ByteReader(bytes, faults: MasterFaults())
        let version = try input.integer(UInt8.self)
        guard (MasterState.versionWithoutLegacyMembers...MasterState.version).contains(version)
        else {
            throw .version(found: version, expected: MasterState.version)
        }
        let predecessor = try input.text()
        let maxVolumeID = try input.integer(VolumeID.self)
        let keyCeiling = try input.integer(NeedleKey.self)
        var allocations: [Allocation] = []
        for _ in 0..<Int(try input.integer(UInt16.self)) {
            let high = try input.integer(UInt64.self)
            let low = try input.integer(UInt64.self)
            let first = try input.integer(VolumeID.self)
            let count = try input.integer(UInt32.self)
            allocations.append(
                Allocation(
                    request: RequestID(high: high, low: low), first: first, count: count))
        }
        let legacyMembership =
            version > MasterState.versionWithoutLegacyMembers
            ? try input.legacyMembership() : LegacyMembership()
        // The encoder writes version 2 only if there is a legacy membership, and later versions
        // only with a catalog, so the decoder rejects other combinations.
        var catalog = Catalog()
        if version > MasterState.versionWithoutCatalog {
            let authority = try input.integer(UInt64.self)
            guard authority != 0 else { throw .contradictory }
            catalog = try Catalog(authority: authority, pages: pages)
        } else if version == MasterState.versionWithoutCatalog,
            legacyMembership == LegacyMembership()
        {
            throw .contradictory
        }
        try input.end()
        guard catalog.isEnabled || pages.isEmpty,
            let state = MasterState(
                predecessor: predecessor.isEmpty ? nil : predecessor, maxVolumeID: maxVolumeID,
                keyCeiling: keyCeiling, allocations: allocations,
                legacyMembership: legacyMembership, catalog: catalog
            )
        else { throw .contradictory }
        self = state
        // For version 1 the subtraction wraps to 255, which is no format, so `.basic` applies.
        format = StateFormat(rawValue: version &- MasterState.versionWithoutCatalog) ?? .basic
    }
}

extension ByteWriter {
    fileprivate mutating func put(_ volumes: [VolumeID: [DirectoryID]]) {
        put(UInt32(volumes.count))
        for (id, directories) in volumes.sorted(by: { $0.key < $1.key }) {
            put(id)
            put(directories)
        }
    }

    fileprivate mutating func put(_ directories: [DirectoryID]) {
        put(UInt32(directories.count))
        for directory in directories { put(directory.bits) }
    }
}

extension ByteReader where Faults == MasterFaults {
    fileprivate mutating func legacyMembers() throws(MasterCodingError) -> [DirectoryID] {
        var directories: [DirectoryID] = []
        for _ in 0..<(try integer(UInt32.self)) {
            directories.append(DirectoryID(bits: try integer()))
        }
        return directories
    }

    /// Decodes ``LegacyMembership``, accepting only the canonical form that ``MasterState/encoded``
    /// writes.
    fileprivate mutating func legacyMembership() throws(MasterCodingError) -> LegacyMembership {
        var legacyMembership = LegacyMembership()
        let directories = try volumeDirectories()
        for (id, directories) in directories { legacyMembership.set(directories, of: id) }
        let expected = try volumeDirectories()
        for (id, directories) in expected { legacyMembership.expect(directories, of: id) }
        guard legacyMembership.members.count == directories.count,
            legacyMembership.expected.count == expected.count,
            directories.allSatisfy({ legacyMembership.members[$0.id] == $0.directories }),
            expected.allSatisfy({ legacyMembership.expected[$0.id] == $0.directories })
        else { throw .contradictory }
        return legacyMembership
    }

    /// Decodes a list of volumes with their directories, whose ids must be ascending.
    private mutating func volumeDirectories() throws(MasterCodingError) -> [(
        id: VolumeID, directories: [DirectoryID]
    )] {
        var volumes: [(id: VolumeID, directories: [DirectoryID])] = []
        for _ in 0..<(try integer(UInt32.self)) {
            let id = try integer(VolumeID.self)
            guard volumes.last.map({ $0.id < id }) ?? true else { throw .contradictory }
            volumes.append((id, try legacyMembers()))
        }
        return volumes
    }
}
