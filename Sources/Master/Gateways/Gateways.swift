package import BucketMessages
import ReplicaControl

/// Decides which gateways a cluster has and which of them are up, from their reports and the roster.
package struct Gateways: Sendable {
    package enum State: String, Sendable {
        case up
        /// This leader is new, and the gateway still has time to report.
        case awaited
        case unresponsive
        case stopped

        package var isGone: Bool { self == .unresponsive || self == .stopped }
        /// The state as tables show it, which is in a server's words where those have one.
        package var label: String { NodeState(rawValue: rawValue)?.label ?? rawValue }
    }

    /// One gateway, as status shows it.
    package struct Row: Sendable {
        fileprivate var entry: GatewayRoster.Entry
        package let state: State
        /// The last report of a gateway that is up, if this leader can read it.
        package fileprivate(set) var report: GatewayReport?
        /// Whether it runs on earlier keys or certificates, because its files are invalid.
        package fileprivate(set) var hasFailedReload = false
        /// The age of ``report``.
        package fileprivate(set) var silence = Duration.zero

        package var address: String { entry.address }
        package var version: String? { entry.version }
        /// When it first reported, and when it last did if it is gone, in Unix milliseconds.
        package var joinedAt: UInt64 { entry.joinedAt }
        package var goneAt: UInt64? { entry.goneAt }
    }

    /// A moment on both clocks: silence is measured on the steady one, and stored by the other.
    struct Time: Sendable {
        let instant: ContinuousClock.Instant
        /// The Unix time, finely enough to tell which of two gateways came first.
        let milliseconds: UInt64
    }

    /// What one process has last reported in this term.
    private struct Process: Sendable {
        let address: String
        let first: Time
        var last: Time
        var report: GatewayReport?
        var hasFailedReload: Bool

        var hasStopped: Bool { report?.isStopping ?? false }

        func isUp(at now: Time) -> Bool {
            !hasStopped && now.instant - last.instant < Gateways.silence
        }
    }

    /// How long a gateway is up after its last report.
    static let silence = Duration.seconds(20)
    /// How long a new leader needs to hear of a gateway that the roster lacks; each reports every 5 s.
    private static let rollCall = Duration.seconds(7)
    /// How long a gateway that is gone stays listed, unless buckets have no other.
    static let memoryMilliseconds: UInt64 = 86_400_000
    /// The most bytes of an address, and of a version.
    private static let addressLimit = 255
    private static let versionLimit = 64

    private let termStart: Time
    /// The processes in the order of their first reports, so that the roster does not flip between two
    /// that share an address.
    private var processes: [Process] = []
    /// The roster that was decoded last, because reports and status read it far more often than it changes.
    var decoded: (note: [UInt8], roster: GatewayRoster)?

    init(since termStart: Time) { self.termStart = termStart }

    /// Takes a report, and returns the requests since that process's previous one.
    mutating func take(
        _ report: GatewayReport?, from address: String, hasFailedReload: Bool, at now: Time
    ) -> RequestCounts? {
        guard (1...Self.addressLimit).contains(address.utf8.count) else { return nil }
        func isSender(_ process: Process) -> Bool {
            process.address == address && process.report?.instance == report?.instance
        }
        let known = processes.first(where: isSender)
        // A report that was under way must not bring back a gateway that has said that it stops.
        if let known, known.hasStopped { return nil }
        // Processes can share an address, as in containers. One that has not reported since the
        // sender's start is the sender's predecessor.
        let start = now.instant - .seconds(min(max(report?.uptimeSeconds ?? 0, 0), 1e9))
        processes.removeAll {
            isSender($0)
                || ($0.address == address && ($0.last.instant <= start || $0.hasStopped))
        }
        if processes.count >= GatewayRoster.limit { processes.removeAll { !$0.isUp(at: now) } }
        guard processes.count < GatewayRoster.limit else { return nil }
        processes.append(
            Process(
                address: address, first: known?.first ?? now, last: now, report: report,
                hasFailedReload: hasFailedReload))
        processes.sort { $0.first.instant < $1.first.instant }
        guard let report, let before = known?.report else { return nil }
        return report.counts.since(before.counts)
    }

    /// Returns whether every running gateway has had the time to report in this term.
    func isComplete(at now: Time) -> Bool { now.instant - termStart.instant >= Self.rollCall }

    mutating func forget(_ address: String) { processes.removeAll { $0.address == address } }

    /// Returns the gateways by address; `hasBuckets` keeps the last ones listed however long they are gone.
    func rows(_ roster: GatewayRoster, hasBuckets: Bool, at now: Time) -> [Row] {
        let stored = Dictionary(roster.gateways.map { ($0.address, $0) }) { first, _ in first }
        let served = Set(processes.filter { $0.isUp(at: now) }.map(\.address))
        let heard = Set(processes.map(\.address))
        var rows = processes.filter { !$0.hasStopped || !served.contains($0.address) }.map {
            row(of: $0, joinedAt: stored[$0.address]?.joinedAt, now)
        }
        rows += stored.values.filter { !heard.contains($0.address) }.map { row(ofUnheard: $0, now) }
        let keepsAll = hasBuckets && rows.allSatisfy(\.state.isGone)
        let cutoff = now.milliseconds - min(now.milliseconds, Self.memoryMilliseconds)
        return rows.filter { keepsAll || ($0.goneAt ?? .max) > cutoff }
            .sorted { $0.address < $1.address }
    }

    private func row(of process: Process, joinedAt: UInt64?, _ now: Time) -> Row {
        var entry = GatewayRoster.Entry(
            address: process.address, joinedAt: joinedAt ?? process.first.milliseconds)
        entry.version = process.report.map {
            String(decoding: $0.version.utf8.prefix(Self.versionLimit), as: UTF8.self)
        }
        guard !process.isUp(at: now) else {
            return Row(
                entry: entry, state: .up, report: process.report,
                hasFailedReload: process.hasFailedReload,
                silence: now.instant - process.last.instant)
        }
        entry.goneAt = process.last.milliseconds
        entry.hasStopped = process.hasStopped
        return Row(entry: entry, state: entry.hasStopped ? .stopped : .unresponsive)
    }

    private func row(ofUnheard stored: GatewayRoster.Entry, _ now: Time) -> Row {
        guard stored.goneAt != nil || now.instant - termStart.instant >= Self.silence else {
            return Row(entry: stored, state: .awaited)
        }
        var entry = stored
        entry.goneAt = stored.goneAt ?? termStart.milliseconds
        return Row(entry: entry, state: entry.hasStopped ? .stopped : .unresponsive)
    }
}

extension GatewayRoster {
    /// Returns the roster that describes these rows; beyond the limit, those longest gone are left out.
    init(_ rows: [Gateways.Row]) {
        let entries = Dictionary(rows.map { ($0.address, $0.entry) }) { $0.goneAt == nil ? $0 : $1 }
            .values
        gateways = entries.sorted {
            ($0.goneAt ?? .max, $0.address) > ($1.goneAt ?? .max, $1.address)
        }
        .prefix(Self.limit).sorted { $0.address < $1.address }
    }
}

extension GatewayReport {
    fileprivate var counts: RequestCounts {
        RequestCounts(requests: requests, errors: errors, latencies: latencies)
    }
}
