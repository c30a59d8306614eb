package import Model
package import PeerCalls
import RPC

/// Checks file by file whether a replica can be deleted without losing a write or a delete.
///
/// The audit is for replicas that keep no fingerprints (per-file hashes) to compare, such as
/// SeaweedFS's. The leader and the admin commands share it, so both apply the same safety rules.
package struct ReplicaAudit {
    package struct Replica: Sendable {
        package let address: PeerAddress
        /// Whether the replica is not a member, and so may have older versions of files.
        package let isStale: Bool

        package init(address: PeerAddress, isStale: Bool) {
            self.address = address
            self.isStale = isStale
        }
    }

    /// One replica's index, and the result of scrubbing it (verifying its checksums).
    private struct Reading: Sendable {
        let replica: Replica
        let reader: ReplicaReader
        /// The replica's index, or the error from fetching it.
        let listing: Result<FileListing, ClientFailure>
        /// The damage that the scrub found, or the error that prevented the scrub.
        var problem: String?
        var isDamaged = false

        var name: String { replica.address.http }
    }

    /// A key's entries in the replica to delete (`left`) and in the replica to keep (`right`).
    private typealias Pair = ListingPairs.Pair

    /// The maximum number of concurrent requests.
    package static let parallel = 32
    /// How many times a file is compared before it counts as different, since a write in flight may
    /// have reached only one replica.
    private static let attempts = 3
    private static let retryPause = Duration.milliseconds(300)
    /// The number of files per batch; the comparison stops after the first batch with a loss.
    private static let batch = 1024
    /// Limits on the number of files that `estimateLosses` reads.
    ///
    /// It reads up to `samples` files that have the same size on both replicas, and up to
    /// `versionLimit` files whose sizes differ. Files beyond `versionLimit` count as lost.
    private static let samples = 16
    private static let versionLimit = 10_000

    private let volume: VolumeName
    private var readings: [PeerAddress: Reading] = [:]
    private var compared: [[PeerAddress]: [String]] = [:]

    /// Fetches the index of every replica, and verifies the checksums of those in `scrubbed`.
    package init(
        of volume: VolumeName, _ replicas: [Replica], scrubbing scrubbed: [PeerAddress],
        channels: PeerChannels
    ) async {
        self.volume = volume
        await Window.inOrder(replicas, width: ReplicaAudit.parallel) {
            await ReplicaAudit.read($0, of: volume, scrubs: scrubbed.contains($0.address), channels)
        } deliver: {
            readings[$0.replica.address] = $0
        }
    }

    /// Returns `false` if the replica's scrub found damage or could not run.
    package func isIntact(_ replica: PeerAddress) -> Bool { readings[replica]?.problem == nil }

    /// Returns the reasons why the `kept` replicas cannot replace the `deleted` ones, if any.
    package mutating func objections(toKeeping kept: [PeerAddress], deleting deleted: [PeerAddress])
        async -> [String]
    {
        var objections: [String] = []
        for keeper in kept.compactMap({ readings[$0] }) {
            if let problem = keeper.problem {
                objections.append("\(keeper.name): \(problem)")
                continue
            }
            for address in deleted {
                do throws(ClientFailure) {
                    objections += try await losses(of: address, beside: keeper.replica.address)
                        .prefix(1)
                } catch {
                    objections.append(error.description)
                }
            }
        }
        return objections
    }

    /// Describes writes and deletes on `own` that would be lost if only `other` remained.
    ///
    /// Each file is read on both servers, up to the first batch that contains a loss.
    package mutating func losses(of own: PeerAddress, beside other: PeerAddress)
        async throws(ClientFailure) -> [String]
    {
        if let known = compared[[own, other]] { return known }
        var parts = try pairs(own, other)
        var losses: [String] = []
        while losses.isEmpty, let pairs = try parts.next(where: ReplicaAudit.mayBeLost) {
            for batch in pairs.batches(of: ReplicaAudit.batch) where losses.isEmpty {
                losses = try await self.losses(among: batch, own, other)
            }
        }
        compared[[own, other]] = losses
        return losses
    }

    /// Estimates from the indexes how many changes on `own` would be lost if only `other` remained.
    ///
    /// Files of equal size count as equal. A sample of them is still read, because unrelated
    /// volumes can have the same id and keys, and differ only in their cookies.
    package func estimateLosses(of own: PeerAddress, beside other: PeerAddress)
        async throws(ClientFailure) -> Int
    {
        var parts = try pairs(own, other)
        var count = 0
        var equalSizes = 0
        var samples = [Pair]()
        var versions = [Pair]()
        while let pairs = try parts.next(where: ReplicaAudit.mayBeLost) {
            for pair in pairs {
                guard let left = pair.left?.live, let right = pair.right else {
                    count += 1
                    continue
                }
                guard right.state != .deleted else { continue }
                if left.size == right.size {
                    equalSizes += 1
                    if samples.count < ReplicaAudit.samples { samples.append(pair) }
                } else if versions.count < ReplicaAudit.versionLimit {
                    versions.append(pair)
                } else {
                    count += 1
                }
            }
        }
        let differing = try await losses(among: samples[...], own, other).count
        count += differing == samples.count ? equalSizes : differing
        return count + (try await losses(among: versions[...], own, other)).count
    }

    private static func read(
        _ replica: Replica, of volume: VolumeName, scrubs: Bool, _ channels: PeerChannels
    ) async -> Reading {
        let reader = ReplicaReader(address: replica.address, channels: channels)
        var problem = String?.none
        var isDamaged = false
        do throws(ClientFailure) {
            if scrubs { problem = try await reader.scrub(volume.id) }
            isDamaged = problem != nil
        } catch {
            problem = error.description
        }
        let listing: Result<FileListing, ClientFailure>
        do throws(ClientFailure) {
            let list = try FileListing()
            try await reader.fetch(volume, into: list)
            listing = .success(list)
        } catch {
            listing = .failure(error)
        }
        return Reading(
            replica: replica, reader: reader, listing: listing, problem: problem,
            isDamaged: isDamaged)
    }

    private func reading(_ address: PeerAddress) throws(ClientFailure) -> Reading {
        guard let reading = readings[address] else {
            throw ClientFailure("\(address.http) was not read")
        }
        return reading
    }

    private func pairs(_ own: PeerAddress, _ other: PeerAddress) throws(ClientFailure)
        -> ListingPairs
    {
        ListingPairs(try reading(own).listing.get(), try reading(other).listing.get())
    }

    private static func mayBeLost(_ pair: Pair) -> Bool {
        pair.left?.live != nil || (pair.left != nil && pair.right?.live != nil)
    }

    private func losses(among pairs: ArraySlice<Pair>, _ own: PeerAddress, _ other: PeerAddress)
        async throws(ClientFailure) -> [String]
    {
        let own = try reading(own)
        let other = try reading(other)
        let volume = volume
        var results: [Result<String?, ClientFailure>] = []
        await Window.inOrder(pairs, width: ReplicaAudit.parallel) { pair in
            for _ in 1..<(own.replica.isStale ? 1 : ReplicaAudit.attempts) {
                if case .success(nil) = await ReplicaAudit.loss(pair, of: volume, own, other) {
                    return .success(nil)
                }
                try? await Task.sleep(for: ReplicaAudit.retryPause)
            }
            return await ReplicaAudit.loss(pair, of: volume, own, other)
        } deliver: {
            results.append($0)
        }
        return try results.map { result throws(ClientFailure) in try result.get() }.compactMap(
            \.self)
    }

    private static func loss(_ pair: Pair, of volume: VolumeName, _ own: Reading, _ other: Reading)
        async -> Result<String?, ClientFailure>
    {
        async let first = own.reader.stat(pair.key, in: volume)
        async let second = other.reader.stat(pair.key, in: volume)
        let mine = await first
        let theirs = await second
        let isStale = own.replica.isStale
        let isSafe =
            switch (mine.file, theirs.file) {
            case (.there(let cookie, _, _), .there(let otherCookie, _, _)):
                // Modification times are in seconds, so equal times do not show which is newer.
                mine.file == theirs.file
                    || (isStale && cookie == otherCookie && mine.modified < theirs.modified)
            case (.there, .missing): isStale && pair.right?.state == .deleted
            // Keeping only the other replica would undo a delete.
            case (.missing, .there): pair.left?.state != .deleted
            case (.missing, .missing): true
            // A damaged file cannot be compared by checksum, so compare its indexed size instead.
            case (.unreadable, .there(_, _, let size)):
                own.isDamaged && (isStale || size == pair.left?.size)
            case (.unreadable, .missing): own.isDamaged && isStale && pair.right?.state == .deleted
            default: false
            }
        guard !isSafe else { return .success(nil) }
        for case .unreachable(let why) in [mine.file, theirs.file] {
            return .failure(ClientFailure(why))
        }
        return .success(
            "file "
                + FoundFile.difference(
                    volume, pair.key, (own.name, mine.file), (other.name, theirs.file)))
    }
}
