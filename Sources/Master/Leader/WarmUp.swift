import Allocation
import Model

/// The period after an election in which the leader waits for known volume servers to reconnect.
struct WarmUp {
    /// Servers that disconnected within this many seconds of the last server count as having
    /// stopped together, in a cluster shutdown.
    private static let shutdownSeconds: UInt64 = 60

    /// The minimum time left in the warm-up after an awaited server sends its first heartbeat.
    ///
    /// This extends the warm-up of a large cluster for as long as its servers keep reconnecting.
    private static let extensionTime = Duration.seconds(3)

    /// How long new volumes and buckets wait for further servers once most machines have reported.
    private static let stragglerTime = Duration.seconds(2)

    private var until: ContinuousClock.Instant?
    /// The servers that have not sent a heartbeat yet, as a map from address to data directories.
    ///
    /// The value is `nil` if the leader does not know which servers to expect.
    private var awaited: [String: Set<DirectoryID>]?
    /// The ids of the servers that have reported.
    private var arrived: Set<String> = []
    /// The number of awaited servers that have reported, and when the last one did.
    private var progress: (count: Int, time: ContinuousClock.Instant)?
    private let length: Duration
    /// The addresses of the servers that were awaited at first, grouped by their machines.
    private let machines: [[String]]

    /// Begins a warm-up; `catalog` says which of the `awaited` servers share a machine.
    init(
        seconds: Int, awaited: [String: Set<DirectoryID>]? = nil, in catalog: Catalog = Catalog(),
        now: ContinuousClock.Instant
    ) {
        length = .seconds(seconds)
        machines = Dictionary(grouping: awaited ?? [:]) { url, directories in
            directories.min().flatMap { catalog.directories[$0] }?.machine ?? url
        }.values.map { $0.map(\.key) }
        guard seconds > 0 else { return }
        until = now + .seconds(seconds)
        self.awaited = awaited
    }

    /// Returns the servers to wait for, or `nil` if none are known.
    ///
    /// These are the servers that were connected to the previous leader or, after a cluster
    /// shutdown, the servers that stopped last. If the catalog has no servers, the result is
    /// `remembered`, the addresses in the volume locations that an earlier leader announced.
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

    /// The addresses of the servers that have not reported yet.
    var awaitedURLs: [String] { awaited?.keys.sorted() ?? [] }

    /// Like ``awaitedURLs``, but without the servers that `catalog` has since forgotten, or now
    /// lists at another address.
    func awaitedURLs(in catalog: Catalog) -> [String] {
        awaitedURLs.filter { url in
            let directories = awaited?[url] ?? []
            return directories.isEmpty
                || directories.contains { catalog.directories[$0]?.url == url }
        }
    }

    /// Returns whether the server at `url` may still be expected to report.
    func isAwaiting(_ url: String) -> Bool { awaited.map { $0[url] != nil } ?? true }

    /// Returns the remaining seconds, rounded up; `nil` once the warm-up is over.
    func secondsLeft(now: ContinuousClock.Instant) -> Int? {
        guard let until, until > now else { return nil }
        return Int((until - now) / .seconds(1)) + 1
    }

    /// Returns how long uploads that need a new volume, and new buckets, still wait; `nil` if they do not.
    ///
    /// The machine of the previous leader may be down, and must not hold them up for the whole warm-up.
    func uploadDelay(now: ContinuousClock.Instant) -> Duration? {
        guard var end = until else { return nil }
        // Without a catalog, the servers are known only by their addresses, and their volumes not at all.
        if let progress, end > now, awaited?.values.contains(where: \.isEmpty) == false,
            haveMostReported
        {
            end = min(end, progress.time + WarmUp.stragglerTime)
        }
        return end > now ? end - now : nil
    }

    /// Whether most machines have reported; only among equally many, or on a single one, do servers count.
    private var haveMostReported: Bool {
        let missing = machines.count { $0.allSatisfy(isAwaiting) }
        let lead = machines.count > 1 ? machines.count - 2 * missing : 0
        return lead > 0 || (lead == 0 && (progress?.count ?? 0) > (awaited?.count ?? 0))
    }

    /// Records a server's heartbeat, and returns whether the server was awaited.
    mutating func reported(_ server: ServerIdentity, now: ContinuousClock.Instant) -> Bool {
        guard let end = until, let count = awaited?.count, !arrived.contains(server.id) else {
            return false
        }
        _ = arrived.insert(server.id, upTo: Topology.serverLimit)
        let directories = server.directories.map { DirectoryID($0) }
        // Match by directory first, because servers can swap addresses, as containers do.
        if awaited?[server.url]?.isDisjoint(with: directories) != false {
            awaited = awaited?.filter { $0.value.isDisjoint(with: directories) }
        }
        if awaited?.count == count { awaited?[server.url] = nil }
        guard let left = awaited?.count, left < count else { return false }
        progress = ((progress?.count ?? 0) + count - left, now)
        until =
            left == 0 ? nil : end > now ? max(end, now + min(length, WarmUp.extensionTime)) : end
        return true
    }

    /// Ends the warm-up if it has timed out, and returns whether it ended with servers missing.
    mutating func expire(now: ContinuousClock.Instant) -> Bool {
        guard let until, until <= now else { return false }
        self.until = nil
        return awaited?.isEmpty == false
    }
}
