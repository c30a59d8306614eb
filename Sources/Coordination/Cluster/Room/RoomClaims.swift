import Allocation
import Model

/// Disk space that a job is going to fill.
struct RoomClaim: Sendable {
    let server: ServerKey
    let diskType: String
    /// The directory, or `nil` if the server chooses it.
    let directory: DirectoryID?
    let bytes: UInt64
    /// The volume for whose next jobs the space is kept, and which may therefore use them.
    private(set) var reservedFor: VolumeID?
    /// Whether a slot is kept too.
    private(set) var takesSlot = false

    init(
        _ bytes: UInt64, on server: ServerKey, in directory: DirectoryID? = nil, for set: ReplicaSet
    ) {
        self.init(bytes, on: server, in: directory, diskType: set.diskType)
    }

    init(_ bytes: UInt64, on server: ServerKey, in directory: DirectoryID?, diskType: String) {
        self.server = server
        self.diskType = diskType
        self.directory = directory
        self.bytes = bytes
    }

    /// Returns the claim as a reservation for a volume that needs it in a later job or part.
    func reserving(for volume: VolumeID, withSlot: Bool = true) -> RoomClaim {
        var claim = self
        claim.reservedFor = volume
        claim.takesSlot = withSlot
        return claim
    }
}

/// The claims of running jobs, and of ended jobs whose effect heartbeats may not show yet.
struct RoomClaims: Sendable {
    /// Servers measure their disks every second, and send a heartbeat at least every five.
    static let reportDelay = Duration.seconds(7)

    private struct Entry {
        let volume: VolumeID
        let claim: RoomClaim
        /// When the claim ends; `nil` while its job runs.
        var expiresAt: Duration?

        func isValid(at now: Duration) -> Bool { expiresAt.map { $0 >= now } ?? true }
    }

    private var entries: [ServerKey: [Entry]] = [:]

    var isEmpty: Bool { entries.isEmpty }

    func on(_ server: ServerKey, now: Duration) -> [RoomClaim] {
        entries[server]?.filter { $0.isValid(at: now) }.map(\.claim) ?? []
    }

    mutating func add(_ job: Job) {
        for claim in job.claims {
            entries[claim.server, default: []].append(Entry(volume: job.volume, claim: claim))
        }
    }

    mutating func end(_ job: Job, now: Duration) {
        for server in Set(job.claims.map(\.server)) {
            entries[server] = entries[server]?.map { entry in
                guard entry.volume == job.volume, entry.expiresAt == nil else { return entry }
                return Entry(
                    volume: job.volume, claim: entry.claim, expiresAt: now + RoomClaims.reportDelay)
            }
        }
    }

    mutating func removeExpired(now: Duration) {
        entries = entries.mapValues { $0.filter { $0.isValid(at: now) } }.filter {
            !$1.isEmpty
        }
    }
}
