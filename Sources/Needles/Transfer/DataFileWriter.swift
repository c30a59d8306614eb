import Bytes
package import Model
import Platform

/// Writes the data file of a new full replica from records that no other replica has.
///
/// Every call blocks.
package struct DataFileWriter {
    private var data: DataFile
    private let now: UInt64
    private var end = UInt64(SuperBlock.length)
    private var largestKey: NeedleKey = 0
    private var endsDamaged = false
    private var recordedLosses: UInt64 = 0
    /// The end offset of the last gap, if there is one.
    private var gapEnd: UInt64?

    /// The number of files that were given up, or 0 if a gap makes that number unknown.
    ///
    /// The new replica reports the size of its gaps as ``Volume/lostBytes``.
    package var lostFiles: UInt64 { gapEnd == nil ? recordedLosses : 0 }

    /// Lets `fill` write into the empty `file`.
    static func write(
        _ file: any DiskFile, volume: VolumeID, now: UInt64,
        _ fill: (inout DataFileWriter) throws -> Void
    ) throws {
        var writer = DataFileWriter(file, volume: volume, now: now)
        try fill(&writer)
        if writer.endsDamaged { try writer.terminate() }
        try writer.write(ByteBuffer(bytes: writer.data.superBlock.bytes), at: 0)
        try file.truncate(to: writer.end)
    }

    private init(_ file: any DiskFile, volume: VolumeID, now: UInt64) {
        let block = SuperBlock(replication: .single, ttl: .none)
        data = DataFile(volume: volume, file: file, superBlock: block)
        self.now = now
    }

    /// Takes the settings from the superblock of the original data file, if that is known.
    package mutating func begin(superBlock: [UInt8]?, replication: ReplicaPlacement? = nil)
        throws(NeedleError)
    {
        var block = data.superBlock
        if let superBlock { block = try SuperBlock(superBlock, volume: data.volume) }
        block.replication = replication ?? block.replication
        // The records move, as they do in a compaction.
        block.revision &+= 1
        block.extraLength = 0
        data = DataFile(volume: data.volume, file: data.file, superBlock: block)
    }

    /// Appends the record of a live file; `read` returns the bytes at an offset within it.
    ///
    /// - Returns: `false` if the record is damaged, in which case nothing was appended.
    package mutating func append(
        _ key: NeedleKey, size: UInt32, read: (UInt64, Int) throws -> [UInt8]
    ) throws -> Bool {
        guard size <= Record.largestSize else { return false }
        let length = data.length(size: size)
        for done in stride(from: 0, to: length, by: DataFile.verifyPiece) {
            let count = min(DataFile.verifyPiece, Int(length - done))
            var piece = ByteBuffer(bytes: try read(done, count))
            // The last record of a data file may lack its padding.
            piece.writeRepeatingByte(0, count: max(0, count - piece.readableBytes))
            if size == 0 { Record.markEmpty(in: &piece, at: 0, version: data.version) }
            try write(piece, at: end + done)
        }
        var scanner = RecordScanner(data, from: end, to: end + length)
        guard case .record = try scanner.next(),
            case .intact = try data.verify(key, IndexEntry(offset: end, size: size))
        else { return false }
        appended(key, length: length, isDamaged: false)
        return true
    }

    /// Records a file as lost, so that reading it is an error.
    package mutating func appendLost(_ key: NeedleKey, cookie: UInt32? = nil) throws(NeedleError) {
        var record = ByteBuffer()
        _ = Record.encodeLost(
            key: key, cookie: cookie ?? Record.replayedCookie,
            fingerprint: KeyState.unknownFingerprint,
            version: data.version, now: now, into: &record)
        try write(record, at: end)
        appended(key, length: UInt64(record.readableBytes), isDamaged: true)
        recordedLosses += 1
    }

    /// Writes the settings and all records of a base.
    ///
    /// Without `acceptsLoss`, this throws if any part of the base cannot be read.
    package mutating func extract(
        _ source: any BaseSource, _ encoding: Encoding, acceptsLoss: Bool,
        isCancelled: () -> Bool = { false }
    ) throws(NeedleError) {
        let id = data.volume
        guard encoding.isBase else { throw .invalid("volume \(id): its encoding is incomplete") }
        let reader = BaseReader(
            encoding, of: id, fillsDamage: acceptsLoss, readsAhead: true, source: source)
        var first = [UInt8](repeating: 0, count: SuperBlock.length)
        try disk { () throws(DiskError) in
            try unsafe first.withUnsafeMutableBufferPointer { (bytes) throws(DiskError) in
                try unsafe reader.read(into: UnsafeMutableRawBufferPointer(bytes), at: 0)
            }
        }
        try begin(superBlock: first[0] == SuperBlock.currentVersion ? first : nil)
        let header = ThinHeader(data.superBlock, volume: id, encoding: encoding)
        let base = DataFile(header, local: data.file, base: reader)
        var cursor = RecordCursor(base, to: encoding.baseSize)
        while let step = try cursor.nextInBase() {
            if isCancelled() { throw .invalid("volume \(id): the extraction was stopped") }
            switch step {
            case .record(let record)
            where acceptsLoss && BaseReader.isFiller(record.header):
                appendGap(length: record.length)
            case .record(let record):
                // The gap would otherwise extend over this record in every index rebuild.
                if gapEnd == end, !RecordSearch.finds(record, in: data) { try terminate() }
                try disk { [data, end] () throws(DiskError) in
                    try data.file.copy(
                        from: base, at: record.offset, to: end, length: record.length)
                }
                let key = record.isDelete ? nil : record.header.id
                appended(key, length: record.length, isDamaged: false)
            case .damage(let damage):
                guard acceptsLoss else { throw damage.error(in: id) }
                try giveUp(damage)
            }
        }
    }

    /// Appends what a rebuild of the index would make of damage in a base.
    private mutating func giveUp(_ damage: DamagedRange) throws(NeedleError) {
        guard let record = damage.record, !BaseReader.isFiller(record.header) else {
            return appendGap(length: UInt64(damage.range.count))
        }
        // A scan resumes after a gap only at an intact record.
        if gapEnd == end { try terminate() }
        let key = record.header.id
        let cookie = record.header.cookie
        if record.isDelete {
            let delete = try data.appendDelete(of: key, cookie: cookie, at: end, time: now)
            appended(nil, length: delete.length, isDamaged: false)
        } else {
            try appendLost(key, cookie: cookie)
        }
        if record.isKeyInDoubt { appendGap(length: record.length) }
    }

    /// Leaves a hole for records that cannot be named, so that every index rebuild finds the loss.
    private mutating func appendGap(length: UInt64) {
        appended(nil, length: (length + 7) & ~7, isDamaged: true)
        gapEnd = end
    }

    private mutating func terminate() throws(NeedleError) {
        // There is no index yet, so a key below the largest takes a scan to check. If no larger key
        // exists, the time in nanoseconds is unlikely to be one.
        let terminator = try Terminator(
            from: largestKey == .max ? now : largestKey + 1, isFile: hasRecord)
        end = try terminator.write(to: data, at: end, time: now).end
    }

    private func hasRecord(of key: NeedleKey) throws(NeedleError) -> Bool {
        var cursor = RecordCursor(data, to: end)
        while key <= largestKey, let step = try cursor.next() {
            if step.indexed?.header.id == key { return true }
        }
        return false
    }

    private mutating func appended(_ key: NeedleKey?, length: UInt64, isDamaged: Bool) {
        end += length
        endsDamaged = isDamaged
        largestKey = max(largestKey, key ?? 0)
    }

    private func write(_ bytes: ByteBuffer, at offset: UInt64) throws(NeedleError) {
        try disk { () throws(DiskError) in try data.file.write(bytes.readableBytesSpan, at: offset)
        }
    }
}

extension Volume {
    /// Durably creates and opens a sealed replica with the records that `fill` writes.
    static func build(
        paths: VolumePaths, environment: VolumeEnvironment, diskID: UInt32, diskType: String,
        _ fill: (inout DataFileWriter) throws -> Void
    ) throws -> Volume {
        let disk = environment.disk
        guard !disk.exists(paths.data) else { throw NeedleError.exists(paths.name.id) }
        try paths.removeFiles(disk)
        do {
            let file = try disk.createDataFile(paths.incoming)
            try DataFileWriter.write(file, volume: paths.name.id, now: environment.now(), fill)
            try file.sync()
            try disk.replaceFile(paths.info, in: paths.directory, with: VolumeInfoFile.initial)
            try VolumeHold.createHoldFile(paths, on: disk)
            try disk.rename(paths.incoming, to: paths.data)
            try paths.syncDirectories(disk)
            return try open(
                paths: paths, environment: environment, diskID: diskID, diskType: diskType
            ).0
        } catch {
            try? disk.remove(paths.incoming)
            try? paths.removeFiles(disk)
            throw error
        }
    }
}
