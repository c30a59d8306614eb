import Model
import WireMessages

extension MasterState {
    /// The first byte of a snapshot in the newest format.
    package static let version: UInt8 = 9

    /// Returns the log entry for a command, in the format that all masters can read.
    package func encode(_ command: MasterCommand) -> [UInt8] {
        format == .positional ? PositionalFormat.encode(command) : command.encoded
    }

    /// The bytes of a snapshot, apart from ``pages``.
    package var encoded: [UInt8] {
        format == .positional
            ? PositionalFormat.encode(self) : [MasterState.version] + message.serializedBytes()
    }

    /// The catalog's part of a snapshot.
    package var pages: [UInt64: [UInt8]] {
        format == .positional
            ? catalog.encodedPages.mapValues(PositionalFormat.convert(page:)) : catalog.encodedPages
    }

    /// Decodes ``encoded`` and ``pages`` of any format.
    package init(decoding bytes: [UInt8], pages: [UInt64: [UInt8]] = [:]) throws(MasterCodingError)
    {
        if bytes.first == MasterState.version {
            let message = try Stored_State(stored: Array(bytes.dropFirst()))
            let choice =
                message.hasReplicationChoice
                ? try ReplicationChoice(message.replicationChoice) : nil
            let catalog = try Catalog(
                authority: message.catalogAuthority, choice: choice, pages: pages
            ) {
                (_, page) throws(MasterCodingError) in try PageContents(decoding: page)
            }
            try self.init(message, catalog)
            _ = apply(.raiseFormat(.numbered))
        } else {
            let message = try PositionalFormat.state(in: bytes)
            let catalog = try Catalog(
                authority: message.catalogAuthority, pages: pages, decode: RowReader.page)
            try self.init(message, catalog)
        }
    }

    private var message: Stored_State {
        .with { message in
            message.predecessor = predecessor ?? ""
            message.maxVolumeID = maxVolumeID
            message.keyCeiling = keyCeiling
            message.allocations = allocations.map { allocation in
                .with {
                    $0.requestHigh = allocation.request.high
                    $0.requestLow = allocation.request.low
                    $0.first = allocation.first
                    $0.count = allocation.count
                }
            }
            message.catalogAuthority = catalog.authority
            if let choice = catalog.replicationChoice { message.replicationChoice = choice.message }
            message.drains = drains.map(\.bits)
            message.notes = MasterNote.allCases.filter { !self[$0].isEmpty }.map {
                Stored_Note($0, self[$0])
            }
            message.legacyMembers = Stored_ReplicaSet.list(legacyMembership.members)
            message.legacyCopies = Stored_ReplicaSet.list(legacyMembership.expected)
        }
    }

    private init(_ message: Stored_State, _ catalog: Catalog) throws(MasterCodingError) {
        let allocations = message.allocations.map {
            let request = RequestID(high: $0.requestHigh, low: $0.requestLow)
            return Allocation(request: request, first: $0.first, count: $0.count)
        }
        guard
            let state = MasterState(
                predecessor: message.predecessor.isEmpty ? nil : message.predecessor,
                maxVolumeID: message.maxVolumeID, keyCeiling: message.keyCeiling,
                allocations: allocations, catalog: catalog)
        else { throw .contradictory }
        self = state
        _ = apply(.setDrains(message.drains.map(DirectoryID.init(bits:))))
        for note in message.notes {
            _ = apply(.setNote(try valid("note", MasterNote(rawValue: note.kind)), note.content))
        }
        for set in message.legacyMembers { _ = apply(.setLegacyMembers(set.volumeID, set.members)) }
        for set in message.legacyCopies { _ = apply(.expectCopy(set.volumeID, set.members)) }
    }
}

extension Stored_Note {
    init(_ note: MasterNote, _ bytes: [UInt8]) {
        self.init()
        kind = note.rawValue
        content = bytes
    }
}

extension Stored_ReplicaSet {
    /// Returns the sets in the order of their volumes.
    static func list(_ sets: [VolumeID: [DirectoryID]]) -> [Stored_ReplicaSet] {
        sets.sorted { $0.key < $1.key }.map { id, members in
            .with {
                $0.volumeID = id
                $0.marks = members.map(\.bits)
            }
        }
    }

    var members: [DirectoryID] { marks.map(DirectoryID.init(bits:)) }
}
