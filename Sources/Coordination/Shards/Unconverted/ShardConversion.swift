import Erasure
import Model
import Needles
import ReplicaControl

/// Builds a plain replica from the verified records in frozen SeaweedFS shards; blocks.
struct ShardConversion {
    private static let stripeBytes = UInt64(UnconvertedRequest.lengthLimit)
    /// The largest gap between two records that are fetched together.
    private static let gapLimit: UInt64 = 16 << 10
    private static let superBlockLength = 8

    private let extraction: ShardExtraction
    private let environment: any UnconvertedEnvironment
    private let progress: (UInt64) throws -> Void
    private let index: FrozenIndex
    private let search: UnconvertedSearch
    private var pacer: Pacer
    private var version: UInt8
    /// The numbers of the stripes in which the shards contradict each other.
    private var doubtful: Set<UInt64> = []
    /// The bytes of the data file that have been processed; each is checked first and then copied.
    private var processed: UInt64 = 0
    private var lostFiles: UInt64 = 0

    init(
        _ extraction: ShardExtraction, local: UnconvertedShardFiles?,
        _ environment: any UnconvertedEnvironment, pacer: Pacer,
        progress: @escaping (UInt64) throws -> Void
    ) throws {
        self.extraction = extraction
        self.environment = environment
        self.pacer = pacer
        self.progress = progress
        let peers = UnconvertedPeers(
            extraction.volume, local: local, fixed: extraction.sources, environment)
        index = try FrozenIndex(extraction, peers)
        search = UnconvertedSearch(peers, index.settings, shardSize: index.shardSize)
        version = index.settings.version
    }

    /// Builds the replica, and returns the number of files that it records as lost.
    mutating func run() throws -> UInt64 {
        let index = index
        let extraction = extraction
        let environment = environment
        let superBlock = try readSuperBlock()
        version = superBlock[0]
        var bytes = UInt64(superBlock.count)
        try index.forEachPage { rows in
            bytes += rows.reduce(0) { $0 + end(of: $1) - $1.offset }
            try advance(by: 0)
        }
        try environment.buildReplica(extraction.volume, diskType: extraction.diskType, bytes: bytes)
        { writer in
            try checkParity()
            try writer.begin(superBlock: superBlock)
            try index.forEachPage { try copy($0.sorted { $0.offset < $1.offset }, to: &writer) }
        }
        return lostFiles
    }

    private func readSuperBlock() throws -> [UInt8] {
        let found = try unlessUnavailable {
            try search.run(from: .checked) { reader -> [UInt8]? in
                let bytes = try reader.read(at: 0, count: Self.superBlockLength)
                return (1...3).contains(bytes[0]) ? bytes : nil
            }
        }
        if let found { return found }
        try extraction.tolerate("the shards cannot restore its replication and TTL")
        return [version] + Array(repeating: 0, count: Self.superBlockLength - 1)
    }

    /// Finds damage by parity, because a record's checksum omits its cookie, name and flags.
    private mutating func checkParity() throws {
        let reader = search.reader(.checked)
        for offset in stride(from: 0, to: index.shardSize, by: Int(Self.stripeBytes)) {
            let length = Int(min(Self.stripeBytes, index.shardSize - offset))
            let stripe = try reader.stripe(at: offset, length: length)
            if !stripe.isConsistent { doubtful.insert(offset / Self.stripeBytes) }
            try advance(by: length * index.settings.ratio.data)
        }
    }

    private func isDoubtful(_ row: IndexRow, in layout: ShardLayout) -> Bool {
        guard !doubtful.isEmpty else { return false }
        return layout.extents(at: row.offset, length: Int(end(of: row) - row.offset)).contains {
            let last = $0.offset + UInt64($0.length) - 1
            return ($0.offset / Self.stripeBytes...last / Self.stripeBytes)
                .contains(where: doubtful.contains)
        }
    }

    /// Copies records that are sorted by offset, fetching small neighbours together.
    private mutating func copy(_ rows: [IndexRow], to writer: inout DataFileWriter) throws {
        var rest = rows[...]
        while let first = rest.first {
            var reach = first.offset
            let run = rest.prefix { row in
                guard row.offset <= reach + Self.gapLimit,
                    end(of: row) - first.offset <= DetachedRecord.memoryLimit
                else { return false }
                reach = max(reach, end(of: row))
                return true
            }
            let reader = search.reader(.direct)
            let bytes = try unlessUnavailable {
                try reader.read(at: first.offset, count: Int(reach - first.offset))
            }
            try advance(by: bytes?.count ?? 0)
            for row in run.isEmpty ? [first] : run {
                rest.removeFirst()
                if let bytes, !bytes.isEmpty, !isDoubtful(row, in: reader.layout) {
                    let isIntact = try writer.append(row.key, size: UInt32(row.size)) {
                        Array(bytes.dropFirst(Int(row.offset - first.offset + $0)).prefix($1))
                    }
                    if isIntact { continue }
                }
                try copy(row, to: &writer)
            }
        }
    }

    /// Copies one record that is large or may be damaged.
    private mutating func copy(_ row: IndexRow, to writer: inout DataFileWriter) throws {
        let search = search
        let isCopied = try unlessUnavailable {
            try search.run(from: doubtful.isEmpty ? .direct : .checked) { reader -> Bool? in
                let isIntact = try writer.append(row.key, size: UInt32(row.size)) { start, count in
                    try advance(by: count)
                    return try reader.read(at: row.offset + start, count: count)
                }
                return isIntact ? true : nil
            }
        }
        guard isCopied == nil else { return }
        try extraction.tolerate(
            "the shards cannot restore the file with key \(String(row.key, radix: 16))")
        try writer.appendLost(row.key)
        lostFiles += 1
    }

    private func end(of row: IndexRow) -> UInt64 {
        row.offset + UInt64(DetachedRecord.length(of: row, version: version))
    }

    private mutating func advance(by bytes: Int) throws {
        processed += UInt64(bytes)
        let report = progress
        let done = processed / 2
        pacer.pay(bytes) { (try? report(done)) == nil }
        try report(done)
    }
}

/// Returns the result of a read, or `nil` if too few shards have its range.
private func unlessUnavailable<R>(_ read: () throws -> R?) throws -> R? {
    do {
        return try read()
    } catch UnconvertedReader.Failure.unavailable {
        return nil
    }
}
