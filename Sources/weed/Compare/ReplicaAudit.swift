internal import Model
internal import RPC
internal import Wire
internal import WireMessages

/// Reads replicas to find out whether one can be deleted without losing a file.
struct ReplicaAudit {
    typealias Replica = ReplicaSet.Replica

    /// What reading a replica found.
    private struct Reading: Sendable {
        let replica: Replica
        let side: ServerSide
        /// Its index, or why there is none.
        let listing: Result<FileListing, CommandFailure>
        /// Why not every file is known to match its checksum.
        var problem: String?
        var isDamaged = false
    }

    /// Left is the replica that is to be deleted.
    private typealias Pair = ListingPairs.Pair

    /// SeaweedFS's scrub mode that verifies every checksum.
    private static let fullScrub: UInt32 = 2
    /// A file that differs is read this often: a write may be on its way to one replica.
    private static let attempts = 3
    private static let retryPause = Duration.milliseconds(300)
    /// Files compared before a difference ends the comparison.
    private static let batch = 1024

    private var readings: [PeerAddress: Reading] = [:]
    private var compared: [[PeerAddress]: String?] = [:]

    /// Has each server verify the checksums of its replica, and fetches the indexes.
    init(_ replicas: [Replica], _ cluster: Cluster) async {
        await Work.inOrder(replicas, parallel: Comparison.parallel) {
            await ReplicaAudit.read($0, cluster)
        } deliver: {
            readings[$0.replica.node] = $0
        }
    }

    /// Why `kept` cannot stand in for `deleted`; empty when they can.
    mutating func objections(
        toKeeping kept: [Replica], deleting deleted: [Replica]
    ) async -> [String] {
        var objections: [String] = []
        for keeper in kept.compactMap({ readings[$0.node] }) {
            if let problem = keeper.problem {
                objections.append("\(keeper.side.name): \(problem)")
                continue
            }
            for reading in deleted.compactMap({ readings[$0.node] }) {
                let pair = [reading.replica.node, keeper.replica.node]
                if compared[pair] == nil {
                    compared[pair] = .some(await ReplicaAudit.loss(of: reading, beside: keeper))
                }
                if case let loss?? = compared[pair] { objections.append(loss) }
            }
        }
        return objections
    }

    /// Whether every file of a replica matched its checksum.
    func isIntact(_ replica: Replica) -> Bool { readings[replica.node]?.problem == nil }

    private static func read(_ replica: Replica, _ cluster: Cluster) async -> Reading {
        let side = ServerSide(address: replica.node, channels: cluster.channels)
        var (problem, isDamaged) = (String?.none, false)
        do throws(CommandFailure) {
            let answer = try await cluster.ask(
                replica.node, VolumeServerPb_VolumeServer.scrubVolume,
                .with {
                    $0.mode = fullScrub
                    $0.volumeIds = [replica.name.id]
                }, within: nil)
            isDamaged = !answer.details.isEmpty || !answer.brokenVolumeIds.isEmpty
            if isDamaged { problem = answer.details.first ?? "the replica is damaged" }
        } catch {
            problem = "the replica could not be verified: \(error)"
        }
        let listing: Result<FileListing, CommandFailure>
        do throws(CommandFailure) {
            let list = try FileListing()
            try await side.fetch(replica.name, into: list)
            listing = .success(list)
        } catch {
            listing = .failure(error)
        }
        return Reading(
            replica: replica, side: side, listing: listing, problem: problem, isDamaged: isDamaged)
    }

    /// The first thing that would be lost with `own` if only `other` remained.
    private static func loss(of own: Reading, beside other: Reading) async -> String? {
        do throws(CommandFailure) {
            var parts = ListingPairs(try own.listing.get(), try other.listing.get())
            while let pairs = try parts.next(where: {
                $0.left?.live != nil || $0.left != nil && $0.right?.live != nil
            }) {
                for start in stride(from: 0, to: pairs.count, by: batch) {
                    var first: String?
                    await Work.inOrder(pairs[start...].prefix(batch), parallel: Comparison.parallel)
                    {
                        await settledLoss($0, own, other)
                    } deliver: {
                        first = first ?? $0
                    }
                    if let first { return first }
                }
            }
            return nil
        } catch {
            return error.description
        }
    }

    private static func settledLoss(_ pair: Pair, _ own: Reading, _ other: Reading) async -> String?
    {
        for _ in 1..<attempts {
            guard await loss(pair, own, other) != nil else { return nil }
            try? await Task.sleep(for: retryPause)
        }
        return await loss(pair, own, other)
    }

    private static func loss(_ pair: Pair, _ own: Reading, _ other: Reading) async -> String? {
        let name = own.replica.name
        async let first = own.side.stat(pair.key, in: name)
        async let second = other.side.stat(pair.key, in: name)
        let (mine, theirs) = await (first, second)
        let isStale = own.replica.isStale
        let isSafe =
            switch (mine.file, theirs.file) {
            case (.there(let cookie, _, _), .there(let otherCookie, _, _)):
                // A stale replica is expected to have older versions. Within one second either may be newer.
                mine.file == theirs.file
                    || isStale && cookie == otherCookie && mine.modified < theirs.modified
            case (.there, .missing): isStale && pair.right?.state == .deleted
            // keeping the other replica would undo a delete
            case (.missing, .there): isStale || pair.left?.state != .deleted
            case (.missing, .missing): true
            // the index is all that tells which version a damaged file was
            case (.unreadable, .there(_, _, let size)):
                own.isDamaged && (isStale || size == pair.left?.size)
            case (.unreadable, .missing): own.isDamaged && isStale && pair.right?.state == .deleted
            default: false
            }
        guard !isSafe else { return nil }
        for case .unreachable(let why) in [mine.file, theirs.file] { return why }
        return "file "
            + Comparison.text(
                name, pair.key, (own.side.name, mine.file), (other.side.name, theirs.file))
    }
}
