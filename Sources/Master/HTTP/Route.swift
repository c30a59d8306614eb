import Access
import Glibc
import HTTPServer

/// The master's HTTP endpoints.
package enum Route: Sendable, Hashable, CaseIterable {
    case assign, lookup, status
    case volumeGrow, volumeStatus, volumeVacuum, volumeLookup, volumeAccept
    /// Lists the data directories of a volume server that the catalog knows.
    case directories
    case move, moveStop, moves, drain, drainStop, drains, balance
    case job, jobStop, jobs, replicas, forgetServer
    case ids, placement, plan, backup, forgetBackup
    case collectionDelete, collectionInfo, rule, rules
    /// Shows or chooses the default replication.
    case replication
    case submit, delete
    /// The requests of S3 gateways.
    case bucket
    case clusterStatus, clusterReport, clusterHealth, health, ready
    /// `page` is the leader's status page, or this master's if there is no leader.
    ///
    /// `ownPage` is always this master's status page.
    case page, ownPage, favicon
    /// The page of one volume, and the page that looks up a file id on its replicas.
    case volumePage, filePage
    /// The page that lists the names in a bucket.
    case bucketPage
    case statsCounter, statsMemory, statsTLS
    /// Any other path with a single segment, which is treated as a file id.
    case file
    /// A path that contains `//`.
    case unclean
    case unknown

    /// The masters that may serve a route.
    enum Audience: Sendable {
        /// Only the leader; followers forward the request.
        case leader
        /// Any master, from its local state.
        case anyone
    }

    var audience: Audience {
        switch self {
        case .assign, .lookup, .status, .volumeGrow, .volumeStatus, .volumeVacuum, .volumeLookup,
            .volumeAccept, .collectionDelete, .collectionInfo, .submit, .delete, .file, .page,
            .move, .moveStop, .moves, .drain, .drainStop, .drains, .balance, .job, .jobStop, .jobs,
            .replicas, .forgetServer, .ids, .placement, .plan, .volumePage, .filePage, .bucketPage,
            .rule, .replication,
            .rules, .clusterReport, .backup, .forgetBackup, .bucket:
            .leader
        case .clusterStatus, .clusterHealth, .health, .ready, .ownPage, .favicon,
            .statsCounter, .statsMemory, .statsTLS, .unclean, .unknown, .directories:
            .anyone
        }
    }

    /// Whether the request is safe to retry.
    var isRepeatable: Bool {
        switch self {
        case .assign, .lookup, .status, .volumeStatus, .volumeLookup, .collectionInfo, .file, .page,
            .moves, .drains, .jobs, .replicas, .ids, .placement, .plan, .volumePage, .filePage,
            .bucketPage,
            .rules, .clusterReport, .bucket:
            true
        default: false
        }
    }

    /// What a route can change, which decides whether it is logged, and whether web pages may use it.
    enum Effect {
        case nothing
        /// The route assigns an id or uploads one file.
        case oneFile
        /// The route changes stored files or buckets, too often for a log line each.
        case files
        /// The route changes the cluster with any method, as in SeaweedFS.
        case cluster
        /// The route changes the cluster, except with GET and HEAD.
        case clusterUnlessReading
    }

    var effect: Effect {
        switch self {
        case .assign, .submit: .oneFile
        case .delete, .bucket: .files
        case .volumeGrow, .volumeVacuum, .volumeAccept, .collectionDelete: .cluster
        case .move, .moveStop, .drain, .drainStop, .balance, .job, .jobStop, .forgetServer, .ids,
            .rule, .replication, .backup, .forgetBackup:
            .clusterUnlessReading
        case .lookup, .status, .volumeStatus, .volumeLookup, .collectionInfo, .moves, .drains,
            .directories, .jobs, .replicas, .placement, .plan, .filePage, .bucketPage, .rules,
            .clusterStatus, .clusterReport, .clusterHealth, .health, .ready, .page, .ownPage,
            .favicon, .statsCounter, .statsMemory, .statsTLS, .file, .unclean, .unknown,
            .volumePage:
            .nothing
        }
    }

    /// Returns whether a request changes the cluster, so that its caller is logged.
    func isAdminChange(isReading: Bool, isDryRun: @autoclosure () -> Bool) -> Bool {
        switch effect {
        case .nothing, .oneFile, .files: false
        case .cluster: true
        case .clusterUnlessReading:
            !isReading && !([.job, .rule, .replication].contains(self) && isDryRun())
        }
    }

    /// Returns what a request would use an admitted caller's rights for.
    func purpose(isReading: Bool) -> Purpose {
        switch effect {
        case .nothing: .reading
        case .oneFile: .writing
        case .files, .cluster: .administering
        case .clusterUnlessReading: isReading ? .reading : .administering
        }
    }

    var permission: Permission {
        switch self {
        case .assign, .lookup, .status, .volumeGrow, .volumeStatus, .volumeVacuum, .volumeLookup,
            .volumeAccept, .collectionDelete, .collectionInfo, .submit, .delete, .move, .moveStop,
            .moves, .drain, .drainStop, .drains, .balance, .directories, .job, .jobStop, .jobs,
            .replicas, .forgetServer, .ids, .placement, .plan, .filePage, .bucketPage, .rule,
            .rules, .replication, .backup,
            .forgetBackup, .bucket:
            .admin
        case .clusterStatus, .clusterReport, .clusterHealth, .health, .ready, .page, .ownPage,
            .favicon, .statsCounter, .statsMemory, .statsTLS, .file, .unclean, .unknown,
            .volumePage:
            .anyone
        }
    }

    /// Whether the route stays available when `disableHTTP` is set.
    var isAlwaysOn: Bool {
        switch self {
        case .clusterStatus, .clusterReport, .clusterHealth, .health, .ready, .page, .ownPage,
            .favicon, .statsTLS, .volumePage:
            true
        default: false
        }
    }

    /// Matches a raw request path, trying the most frequent routes first.
    init(_ path: Span<UInt8>) {
        if path.is("/dir/assign") {
            self = .assign
        } else if path.is("/dir/lookup") {
            self = .lookup
        } else {
            self = Route.rare(path)
        }
    }

    static let table: [(StaticString, Route)] = [
        ("/dir/status", .status), ("/vol/grow", .volumeGrow), ("/vol/status", .volumeStatus),
        ("/vol/vacuum", .volumeVacuum), ("/vol/lookup", .volumeLookup),
        ("/vol/accept", .volumeAccept), ("/vol/move", .move), ("/vol/move/stop", .moveStop),
        ("/vol/moves", .moves), ("/vol/drain", .drain), ("/vol/drain/stop", .drainStop),
        ("/vol/drains", .drains), ("/vol/balance", .balance), ("/vol/directories", .directories),
        ("/vol/job", .job), ("/vol/job/stop", .jobStop), ("/vol/jobs", .jobs),
        ("/vol/replicas", .replicas), ("/vol/server/forget", .forgetServer),
        ("/vol/ids", .ids), ("/vol/placement", .placement), ("/vol/plan", .plan),
        ("/vol/replication", .replication), ("/vol/backup", .backup),
        ("/vol/backup/forget", .forgetBackup),
        ("/col/delete", .collectionDelete), ("/collection/info", .collectionInfo),
        ("/col/rule", .rule), ("/col/rules", .rules), ("/bucket", .bucket),
        ("/submit", .submit), ("/delete", .delete), ("/cluster/status", .clusterStatus),
        ("/cluster/report", .clusterReport),
        ("/cluster/healthz", .clusterHealth), ("/healthz", .health), ("/readyz", .ready),
        ("/", .page), ("/ui/index.html", .ownPage), ("/favicon.ico", .favicon),
        ("/stats/counter", .statsCounter), ("/stats/memory", .statsMemory),
        ("/stats/tls", .statsTLS), ("/ui/volume", .volumePage), ("/ui/file", .filePage),
        ("/ui/bucket", .bucketPage),
    ]

    private static func rare(_ path: Span<UInt8>) -> Route {
        for (text, route) in table where path.is(text) { return route }
        guard path.count > 1, path[0] == 0x2f else { return .unknown }
        var slashes = 0
        for i in path.indices where path[i] == 0x2f {
            slashes += 1
            if i + 1 < path.count, path[i + 1] == 0x2f { return .unclean }
        }
        return slashes == 1 ? .file : .unknown
    }
}

extension Span<UInt8> {
    /// Returns whether the bytes equal a string literal.
    func `is`(_ text: StaticString) -> Bool {
        guard count == text.utf8CodeUnitCount else { return false }
        return unsafe withUnsafeBufferPointer { bytes in
            guard let start = bytes.baseAddress else { return true }
            return unsafe memcmp(start, text.utf8Start, bytes.count) == 0
        }
    }
}

extension String {
    /// Decodes UTF-8, replacing invalid sequences.
    init(decoding bytes: Span<UInt8>) {
        self = unsafe bytes.withUnsafeBufferPointer { unsafe String(decoding: $0, as: UTF8.self) }
    }
}
