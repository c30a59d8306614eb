import Erasure
import Model
import ReplicaControl
import Locks

/// Chooses the directories of incoming shards, and limits their number.
final class ShardIntake: Sendable {
    /// The number of shards that a server receives at once.
    static let limit = 128

    private struct Claim {
        let id: ShardID
        let directory: Int
        /// The directory's usable bytes once this shard and all earlier ones are stored.
        let bytesLeft: UInt64
        /// Whether the space is reserved on the disk, so that later measurements include it.
        var isMeasured = false
    }

    private let store: ShardStore
    /// The shards that are being received, by ``ShardCopy/identity``.
    private let claims = Mutex<[UInt64: Claim]>([:])

    init(_ store: ShardStore) { self.store = store }

    /// Claims room for a shard until ``release(_:)``.
    ///
    /// A directory of which status will not warn is preferred, then the one with the fewest shards
    /// of the encoding, and then the emptiest.
    func claim(
        for upload: ShardUpload, _ format: ShardFormat, among directories: [ShardDirectory]
    ) throws(StepError) -> ShardCopy {
        let name = ShardName(format.id(of: upload.number), collection: upload.volume.collection)
        let types = ["", "hdd"].contains(upload.diskType) ? ["", "hdd"] : [upload.diskType]
        let measured = claims.withLock { Set($0.filter(\.value.isMeasured).keys) }
        let rooms = directories.filter { types.contains($0.diskType) }
            .map { ($0, room(in: $0.number, for: name.id)) }
        let siblings = format.encoding.checksums.indices.filter { $0 != upload.number }
            .compactMap { store.copies(of: format.id(of: $0)).first?.directory.number }
        let nonce = store.environment.random()
        let now = store.wallSeconds
        return try claims.withLock { (claims) throws(StepError) in
            guard claims.count < Self.limit else {
                throw StepError(.failed, "the server is receiving \(Self.limit) shards; try again")
            }
            var choices: [(directory: ShardDirectory, crowding: Int, shards: Int, free: UInt64)] =
                []
            var problems = rooms.isEmpty ? ["no directory of disk type \"\(upload.diskType)\""] : []
            for (directory, room) in rooms {
                let own = claims.filter { $0.value.directory == directory.number }
                // The measurement may include the other claims too, so they are not subtracted.
                let free = own.filter { !measured.contains($0.key) }.values.reduce(room.usableBytes)
                { min($0, $1.bytesLeft) }
                guard room.refusal == nil, free >= format.fileSize else {
                    let reason = room.refusal ?? "\(free) of \(format.fileSize) bytes are free"
                    problems.append("\(directory.path): \(reason)")
                    continue
                }
                let stored = siblings.count { $0 == directory.number }
                let incoming = own.values.count { $0.id.encoding == name.id.encoding }
                let crowding = room.crowding(
                    bytesLeft: free - format.fileSize,
                    shardBytes: UInt64(stored + incoming + 1) * format.fileSize)
                choices.append((directory, crowding, stored + incoming, free))
            }
            let best = choices.min {
                ($0.crowding, $0.shards, $1.free) < ($1.crowding, $1.shards, $0.free)
            }
            guard let (directory, _, _, free) = best else {
                throw StepError(
                    .failed, "no room for \(name.id): \(problems.joined(separator: "; "))")
            }
            claims[nonce] = Claim(
                id: name.id, directory: directory.number, bytesLeft: free - format.fileSize)
            return ShardCopy(name, in: directory, nonce: nonce, checkedAt: now)
        }
    }

    /// Measures a usable directory anew, because a vacuum may just have written a full replica.
    ///
    /// The shards of a new encoding may use the reserve where they replace those of an earlier one.
    private func room(in directory: Int, for shard: ShardID) -> ShardRoom {
        let environment = store.environment
        if !environment.isStalled(directory) { _ = environment.measure(directory) }
        let room = environment.room(in: directory)
        guard room.borrowableBytes > 0,
            store.hasOtherEncoding(than: shard, in: directory)
        else { return room }
        return ShardRoom(usableBytes: room.borrowableBytes)
    }

    /// Notes that a shard's file has its full size.
    func noteReserved(_ copy: ShardCopy) {
        guard store.environment.measure(copy.directory.number) else { return }
        claims.withLock { $0[copy.identity]?.isMeasured = true }
    }

    func release(_ copy: ShardCopy) { claims.withLock { $0[copy.identity] = nil } }
}
