import Allocation

/// The time after an election in which known volume servers may still be missing.
struct WarmUp {
    /// Servers that disconnected this many seconds before the last one stopped with it.
    private static let shutdownSeconds: UInt64 = 60

    /// How long it goes on after an awaited server has reported: many of them take longer than any fixed time.
    private static let extensionTime = Duration.seconds(3)

    private var until: ContinuousClock.Instant?
    /// The directories of the servers that have not reported yet, by address; `nil` when they are not known.
    private var awaited: [String: Set<DirectoryID>]?
    /// The ids of the servers that have reported.
    private var arrived: Set<String> = []
    private let length: Duration

    init(seconds: Int, awaited: [String: Set<DirectoryID>]? = nil, now: ContinuousClock.Instant) {
        length = .seconds(seconds)
        guard seconds > 0 else { return }
        until = now + .seconds(seconds)
        self.awaited = awaited
    }

    /// The servers that the last leader had; after a stop of all of them, those that stopped last.
    ///
    /// `remembered` stands in for a catalog that knows none. `nil` when that is empty too.
    static func servers(in catalog: Catalog, remembered: Set<String>) -> [String: Set<DirectoryID>]?
    {
        let all = catalog.directories.values
        var last = all.filter { $0.lastSeen == 0 }
        if last.isEmpty, let latest = all.map(\.lastSeen).max() {
            last = all.filter { latest - $0.lastSeen <= shutdownSeconds }
        }
        var servers: [String: Set<DirectoryID>] = [:]
        for directory in last { servers[directory.url, default: []].insert(directory.id) }
        if servers.isEmpty { for url in remembered { servers[url] = [] } }
        return servers.isEmpty ? nil : servers
    }

    /// The servers that are known to be missing.
    var awaitedURLs: [String] { awaited?.keys.sorted() ?? [] }

    /// Whether the server at an address may be on its way.
    func isAwaiting(_ url: String) -> Bool { awaited.map { $0[url] != nil } ?? true }

    /// Seconds until it ends, rounded up; `nil` when it is over.
    func secondsLeft(now: ContinuousClock.Instant) -> Int? {
        guard let until, until > now else { return nil }
        return Int((until - now) / .seconds(1)) + 1
    }

    /// A server has reported, at its old address or with its old directories; returns whether it was awaited.
    mutating func reported(_ server: ServerIdentity, now: ContinuousClock.Instant) -> Bool {
        guard let end = until, let count = awaited?.count, !arrived.contains(server.id) else {
            return false
        }
        _ = arrived.insert(server.id, upTo: Topology.serverLimit)
        let directories = server.directories.map { DirectoryID($0) }
        // Directories count first: its address may have been another server's, as among containers.
        if awaited?[server.url]?.isDisjoint(with: directories) != false {
            awaited = awaited?.filter { $0.value.isDisjoint(with: directories) }
        }
        if awaited?.count == count { awaited?[server.url] = nil }
        guard let left = awaited?.count, left < count else { return false }
        until =
            left == 0 ? nil : end > now ? max(end, now + min(length, WarmUp.extensionTime)) : end
        return true
    }

    /// Ends it when its time is over; returns whether servers were missing then.
    mutating func expire(now: ContinuousClock.Instant) -> Bool {
        guard let until, until <= now else { return false }
        self.until = nil
        return awaited?.isEmpty == false
    }
}
