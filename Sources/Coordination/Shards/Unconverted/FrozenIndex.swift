import Erasure
import Model
import ReplicaControl

/// The live files of a volume whose SeaweedFS shards are frozen, according to all holders.
///
/// A file is deleted if any holder says so. The holders must agree on everything else, because their
/// indexes have no checksum; a forced conversion follows the majority instead.
struct FrozenIndex {
    let settings: UnconvertedSettings
    let shardSize: UInt64
    private let rowCount: UInt64
    /// The holders that have an index.
    private let servers: [PeerAddress]
    private let extraction: ShardExtraction
    private let peers: UnconvertedPeers
    private var deleted: Set<NeedleKey> = []

    init(_ extraction: ShardExtraction, _ peers: UnconvertedPeers) throws {
        self.extraction = extraction
        self.peers = peers
        let all = extraction.sources.onePerServer.map(\.server)
        let query = UnconvertedRequest.Query.index(frozenAs: extraction.encoding.id, firstRow: .max)
        let replies = try peers.ask(all.map { ($0, query) }, isPatient: true).map { try $0.get() }
        let holders = zip(all, replies).map {
            (server: $0, reply: $1, settings: UnconvertedSettings($1.settings))
        }
        // Each shard votes for the settings of its holder, unless these are missing.
        let votes: [UnconvertedSettings] = extraction.sources.compactMap { source in
            holders.first { $0.server == source.server }?.settings
        }.filter { $0 != UnconvertedSettings() }
        let settings: UnconvertedSettings =
            votes.filter { $0.encodedAt != 0 }.mostCommon ?? votes.mostCommon
            ?? UnconvertedSettings()
        let same = holders.filter { settings.matches(encodedAt: $0.settings.encodedAt) }
        let indexed = same.filter { $0.reply.rowBytes > 0 }
        guard let rowCount = indexed.map(\.reply.rowCount).max() else {
            throw StepError(
                .refused,
                "volume \(extraction.volume.id): no server has its .ecx file; put a copy beside "
                    + "the shards, and restart that server")
        }
        self.settings = settings
        self.rowCount = rowCount
        servers = indexed.map(\.server)
        shardSize = same.map(\.reply.shardSize).max() ?? 0
        for holder in holders where !settings.matches(encodedAt: holder.settings.encodedAt) {
            try extraction.tolerate("the shards on \(holder.server) are of another encoding")
        }
        for holder in same where holder.reply.rowBytes == 0 {
            try extraction.tolerate("\(holder.server) has no .ecx file, and may have lost deletes")
        }
        for holder in indexed where holder.reply.rowCount != rowCount {
            try extraction.tolerate(
                "the .ecx file on \(holder.server) has \(holder.reply.rowCount) rows instead of "
                    + "\(rowCount)")
        }
        for holder in same { deleted.formUnion(try peers.journal(of: holder.server)) }
    }

    /// Calls `body` with the rows of the live files, a page at a time.
    func forEachPage(_ body: ([IndexRow]) throws -> Void) throws {
        for first in stride(from: 0, to: rowCount, by: UnconvertedIndex.pageRows) {
            let query = UnconvertedRequest.Query.index(
                frozenAs: extraction.encoding.id, firstRow: first)
            let pages = try peers.ask(servers.map { ($0, query) }, isPatient: true).map {
                try UnconvertedIndex.rows(in: $0.get().bytes, rowBytes: $0.get().rowBytes)
            }
            let count = Int(min(UInt64(UnconvertedIndex.pageRows), rowCount - first))
            guard pages.contains(where: { $0.count == count }) else {
                throw StepError(.stale, "volume \(extraction.volume.id): its index has changed")
            }
            try body(
                (0..<count).compactMap { place in
                    try liveRow(pages.map { place < $0.count ? $0[place] : nil })
                })
        }
    }

    /// Combines each holder's version of one row; returns `nil` if the file is deleted.
    private func liveRow(_ versions: [IndexRow?]) throws -> IndexRow? {
        guard let row = versions.compactMap(\.self).filter({ !$0.isDelete }).mostCommon else {
            return nil
        }
        var isDeleted = deleted.contains(row.key)
        for case (let server, let other?) in zip(servers, versions) where other != row {
            let isMarked = other.size == -1 || (other.size < 0 && other.size == -row.size)
            // A power loss can tear the mark of a delete, which a journal lists by then.
            if other.key == row.key, isMarked || deleted.contains(row.key) {
                isDeleted = true
            } else {
                try extraction.tolerate(
                    "the .ecx file on \(server) disagrees with another about key "
                        + String(row.key, radix: 16))
            }
        }
        return isDeleted ? nil : row
    }
}

extension ShardExtraction {
    /// Throws a problem that may cost files, unless the operator has accepted that.
    func tolerate(_ problem: String) throws(StepError) {
        guard !acceptsLoss else { return }
        throw StepError(
            .refused,
            "volume \(volume.id): \(problem); -force converts what can be read, and gives up the rest"
        )
    }
}

extension Array where Element: Equatable {
    /// The first of the elements that occur most often.
    fileprivate var mostCommon: Element? {
        guard contains(where: { $0 != first }) else { return first }
        return self.max { one, other in count { $0 == one } < count { $0 == other } }
    }
}
