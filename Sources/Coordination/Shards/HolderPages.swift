import Erasure
import Model
import ReplicaControl
import Locks

/// The state that all reads from shards on one server share.
final class ShardAccess: Sendable {
    let store: ShardStore
    /// The servers that missed the short deadline, and are not asked while other shards can stand
    /// in.
    let late = SilentServers()
    /// The servers that missed the long deadline too, and are not even asked as a last resort.
    let hung = SilentServers()
    let counters = Mutex(ShardCounters())

    init(_ store: ShardStore) { self.store = store }
}

/// Fetches pages from this server's shards and from other holders, for one attempt at a read.
final class HolderPages: PageSource {
    /// How long a request must have waited for its failure to count as a hang.
    ///
    /// Quicker failures are cheap to repeat.
    private static let hangTime = Duration.seconds(2)

    private let format: ShardFormat
    private let locations: [ShardLocation]
    private let access: ShardAccess
    /// Whether reads get the long deadline.
    private let isPatient: Bool
    /// Whether the pages are for a job of the leader rather than for a client.
    var isMaintenance = false
    /// The servers that have failed to respond during this attempt.
    private var unreachable: [PeerAddress] = []
    /// The last error of each shard.
    private var errors: [Int: String] = [:]
    /// The shards that did not supply all pages that were asked of them.
    private(set) var failedShards: Set<Int> = []
    /// Whether every known holder of those shards has answered.
    private(set) var isExhaustive = true

    init(
        _ format: ShardFormat, at locations: [ShardLocation], _ access: ShardAccess, isPatient: Bool
    ) {
        self.format = format
        self.locations = locations
        self.access = access
        self.isPatient = isPatient
    }

    private var environment: any ShardEnvironment { access.store.environment }

    /// Names the failed shards and the first known cause, for an error message.
    var diagnosis: String {
        let numbers = failedShards.sorted()
        let cause = numbers.compactMap { errors[$0] }.first.map { " (\($0))" } ?? ""
        return "failed shards: " + numbers.map { "\($0)" }.joined(separator: ", ") + cause
    }

    /// The shards in the order in which to try them: local ones, then those of prompt holders.
    var candidates: [Int] {
        var ranks: [[Int]] = [[], [], []]
        for shard in 0..<format.ratio.total {
            let isPrompt = locations.contains {
                $0.number == shard && !access.late.contains($0.server)
            }
            ranks[isLocal(shard) ? 0 : isPrompt ? 1 : 2].append(shard)
        }
        return ranks[0] + ranks[1] + ranks[2]
    }

    func fetch(_ requests: [PageRequest]) -> [PageRun?] {
        var searches = requests.map(beginSearch)
        while case let round = nextRound(of: &searches), !round.isEmpty {
            for (entry, result) in zip(round, perform(round.map(\.fetch))) {
                let request = requests[entry.index]
                searches[entry.index].add(
                    result.map { format.check($0, as: request.pages, of: request.shard) })
            }
        }
        return searches.map { search in
            guard search.run?.isIntact != true else { return search.run }
            failedShards.insert(search.request.shard)
            var run = search.run
            if search.hasUnreadCopy {
                run?.hasUnreadCopy = true
                isExhaustive = false
            }
            return run
        }
    }

    /// The state of one request, which tries one copy after the other until its pages are intact.
    private struct Search {
        let request: PageRequest
        var untried: ArraySlice<PeerAddress> = []
        var run: PageRun?
        /// Whether a copy could not be read, so that it might still have the pages.
        var hasUnreadCopy = false

        mutating func add(_ result: Result<PageRun, StepError>) {
            switch result {
            case .success(let found): if run == nil { run = found } else { run?.fill(from: found) }
            case .failure(let error): if error.kind != .notFound { hasUnreadCopy = true }
            }
            if run?.isIntact == true { untried = [] }
        }
    }

    private func isLocal(_ shard: Int) -> Bool {
        !access.store.copies(of: format.id(of: shard)).isEmpty
    }

    /// Reads from this server's shard if there is one, and lists the other holders unless that was
    /// enough.
    private func beginSearch(_ request: PageRequest) -> Search {
        var search = Search(request: request)
        if isLocal(request.shard) {
            do throws(StepError) {
                search.run = try readLocally(request)
                if search.run?.isIntact == true { return search }
            } catch {
                errors[request.shard] = error.description
                search.add(.failure(error))
            }
        }
        for location in locations
        where location.number == request.shard && !environment.isLocal(location.server) {
            search.untried.append(location.server)
        }
        return search
    }

    private func readLocally(_ request: PageRequest) throws(StepError) -> PageRun {
        let store = access.store
        let format = format
        if let run = store.readCached(request.pages, of: request.shard, format) { return run }
        let copy = try store.listedCopy(of: format.id(of: request.shard))
        let result = environment.readDisk(of: copy.directory.number, isPatient: isPatient) {
            Result { () throws(StepError) in
                try store.read(request.pages, of: request.shard, format)
            }
        }
        guard let result else { throw StepError(.failed, "the disk of \(copy.path) is too slow") }
        return try result.get()
    }

    /// Picks the next server for each unfinished search.
    private func nextRound(of searches: inout [Search]) -> [(index: Int, fetch: ShardFetch)] {
        let silent = isPatient ? access.hung : access.late
        var round: [(index: Int, fetch: ShardFetch)] = []
        for index in searches.indices {
            let request = searches[index].request
            while let server = searches[index].untried.popFirst() {
                guard !unreachable.contains(server),
                    silent.admits(server, at: environment.now)
                        || round.contains(where: { $0.fetch.server == server })
                else {
                    searches[index].hasUnreadCopy = true
                    if isPatient { errors[request.shard] = "\(server) does not answer" }
                    continue
                }
                let read = ShardRead(
                    volume: format.volume, encoding: format.encoding, number: request.shard,
                    firstPage: request.pages.lowerBound, pageCount: request.pages.count)
                var fetch = ShardFetch(server: server, read: read)
                fetch.isMaintenance = isMaintenance
                round.append((index, fetch))
                break
            }
        }
        return round
    }

    /// Performs fetches, and notes which servers answer.
    private func perform(_ fetches: [ShardFetch]) -> [Result<[UInt8], StepError>] {
        let start = environment.now
        return zip(fetches, environment.fetch(fetches, isPatient: isPatient)).map { fetch, result in
            let error: StepError
            switch result {
            case .success(let bytes) where bytes.count == fetch.read.pageCount * format.stride:
                if !unreachable.contains(fetch.server) { access.late.remove(fetch.server) }
                access.hung.remove(fetch.server)
                return result
            // A holder pads a file that is too short, so this says nothing about the shard.
            case .success: error = StepError(.failed, "the answer has the wrong length")
            case .failure(let failure): error = failure
            }
            errors[fetch.read.number] = "\(fetch.server): \(error)"
            access.counters.withLock { $0.failedFetches += 1 }
            if error.kind == .unreachable {
                let now = environment.now
                unreachable.append(fetch.server)
                access.late.insert(fetch.server, at: now)
                if isPatient, now - start >= Self.hangTime {
                    access.hung.insert(fetch.server, at: now)
                }
            }
            return .failure(error)
        }
    }
}
