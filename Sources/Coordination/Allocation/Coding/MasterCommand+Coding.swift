import Model
import WireMessages

// docs/internals/format.md describes the commands by their kinds.
extension MasterCommand {
    /// Version of the encoding, its first byte.
    package static let version: UInt8 = 1

    /// The bytes of a log entry in the newest format; see ``MasterState/encode(_:)``.
    package var encoded: [UInt8] {
        switch self {
        case .succeed(let id): Self.entry(kind: 1) { $0.put(id) }
        case .allocateVolumeIDs(let count, let request):
            Self.entry(kind: 2) {
                $0.put(count)
                $0.put(request.high)
                $0.put(request.low)
            }
        case .raiseMaxVolumeID(let id): Self.entry(kind: 3) { $0.put(id) }
        case .reserveKeys(let count): Self.entry(kind: 4) { $0.put(count) }
        case .raiseKeyCeiling(let key): Self.entry(kind: 5) { $0.put(key) }
        case .setLegacyMembers(let id, let directories):
            Self.entry(kind: 6) {
                $0.put(id)
                $0.put(marks: directories)
            }
        case .clearUnverifiable: Self.entry(kind: 7) { _ in }
        case .expectCopy(let id, let directories):
            Self.entry(kind: 8) {
                $0.put(id)
                $0.put(marks: directories)
            }
        case .enableCatalog(let authority): Self.entry(kind: 9) { $0.put(authority) }
        case .raiseFormat(let format): Self.entry(kind: 16) { $0.put(format.rawValue) }
        case .changeCatalog(let changes):
            Self.entry(kind: 17) {
                var message = Stored_Changes()
                message.changes = changes.map(\.message)
                $0.put(block: message.serializedBytes())
            }
        case .setDrains(let marks): Self.entry(kind: 18) { $0.put(marks: marks) }
        case .setNote(let note, let bytes):
            Self.entry(kind: 19) {
                $0.put(note.rawValue)
                $0.put(block: bytes)
            }
        }
    }

    static func entry(kind: UInt8, _ writeArguments: (inout ByteWriter) -> Void) -> [UInt8] {
        var out = ByteWriter()
        out.put(version)
        out.put(kind)
        writeArguments(&out)
        return out.bytes
    }

    /// Decodes a Raft log entry of any format.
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
            let request = RequestID(high: try input.integer(), low: try input.integer())
            self = .allocateVolumeIDs(count: count, request: request)
        case 3: self = .raiseMaxVolumeID(try input.integer())
        case 4: self = .reserveKeys(count: try input.integer())
        case 5: self = .raiseKeyCeiling(try input.integer())
        case 6: self = ReservedIDs.command(setting: try input.integer(), to: try input.marks())
        case 7: self = .clearUnverifiable
        case 8: self = .expectCopy(try input.integer(), try input.marks())
        case 9: self = .enableCatalog(authority: try input.integer())
        case 10...15: self = .changeCatalog(try RowReader.changes(in: try input.block()))
        case 16: self = .raiseFormat(try valid("format", StateFormat(rawValue: input.integer())))
        case 17:
            let changes = try Stored_Changes(stored: try input.block()).changes
            self = .changeCatalog(try changes.map(CatalogChange.init))
        case 18: self = .setDrains(try input.marks())
        case 19: self = try .setNote(valid("note", .init(rawValue: input.integer())), input.block())
        case let kind: throw .unknownCommand(kind)
        }
        try input.end()
    }
}

extension CatalogChange {
    /// The maximum encoded size of the changes in one ``MasterCommand``.
    ///
    /// A Raft log entry can hold 1 MiB, but smaller entries are applied sooner.
    package static let batchBytes = 128 << 10

    /// Splits changes into batches for ``MasterCommand/changeCatalog(_:)``, preserving their order.
    package static func batches(_ changes: [CatalogChange]) -> [[CatalogChange]] {
        var batches: [[CatalogChange]] = []
        var room = 0
        for change in changes {
            let size = Stored_Changes.with { $0.changes = [change.message] }.serializedBytes().count
            if size > room {
                batches.append([])
                room = batchBytes
            }
            batches[batches.count - 1].append(change)
            room -= size
        }
        return batches
    }
}

extension ByteWriter {
    mutating func put(marks: [DirectoryID]) {
        put(UInt32(marks.count))
        for mark in marks { put(mark.bits) }
    }

    mutating func put(block: [UInt8]) {
        put(UInt32(block.count))
        put(raw: block)
    }
}

extension ByteReader where Faults == MasterFaults {
    mutating func marks() throws(MasterCodingError) -> [DirectoryID] {
        var marks: [DirectoryID] = []
        for _ in 0..<(try integer(UInt32.self)) { marks.append(DirectoryID(bits: try integer())) }
        return marks
    }

    fileprivate mutating func block() throws(MasterCodingError) -> [UInt8] {
        Array(try take(Int(try integer(UInt32.self))))
    }
}
