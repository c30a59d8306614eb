import Access
import Backup
import BucketMessages
import Buckets
import ClusterClient
import CommandSupport
import Flags
import Gateway
import Locks
import Model
import Platform
import Security
import Sockets

/// Runs the work of a `weed bucket` command, which reaches the cluster as a gateway does.
struct BucketSession: BucketAccess {
    /// Returns the bucket of an argument, or throws with the name that was probably meant.
    static func bucket(_ text: String) throws(UsageError) -> BucketName {
        if let name = BucketName(text) { return name }
        let last = text.split(separator: "/").last.flatMap { BucketName(String($0)) }
        let meant = CollectionKind(text).bucket ?? last
        throw UsageError(BucketName.rule + (meant.map { "; did you mean \($0)?" } ?? ""))
    }

    /// How long a command that only shows buckets waits for those that are away.
    static let showPatience = Duration.seconds(5)

    let link: ClusterLink.OnLoop
    private let cache: BucketCache

    init(_ admin: AdminFlags, _ settings: BucketSettings = BucketSettings()) throws {
        try self.init(admin.masters, settings)
    }

    init(_ masters: MasterList, _ settings: BucketSettings = BucketSettings()) throws {
        let access = AccessControl(try AccessSettings.tokenPolicy(SecurityFile.monitor().current))
        link = ClusterLink(masters: masters, loops: .shared, access: access).on(
            Loops.shared.next())
        cache = BucketCache(settings)
    }

    private func perform<Value: Sendable>(_ body: @escaping @Sendable () async throws -> Value)
        async throws(CommandFailure) -> Value
    {
        let task = link.loop.spawn { () -> Result<Value, CommandFailure> in
            do {
                let value = try await body()
                await cache.awaitCleanups(in: link)
                return .success(value)
            } catch {
                return .failure(CommandFailure("\(error)"))
            }
        }
        return try await task.value.get()
    }

    func perform<Value: Sendable>(
        in name: BucketName, _ body: @escaping @Sendable (BucketHandle) async throws -> Value
    ) async throws -> Value {
        try await perform { try await body(BucketHandle(name, link, cache)) }
    }

    func expiryWarning(for objects: ObjectSelection) async -> String? {
        do {
            let count = try await perform(in: objects.bucket) {
                try await OverdueObjects.count(
                    in: $0, prefix: objects.prefix, isExact: objects.isExact,
                    at: UInt64(WallClock.seconds))
            }
            return count == 0
                ? nil
                : "\(Quantity.count(count, "object")) overdue by a lifecycle rule, and about to "
                    + "expire unless you remove that rule now"
        } catch {
            return "a lifecycle rule may expire old objects, which could not be checked: \(error)"
        }
    }

    /// Returns a function that tells whether a check or sweep has left objects of a bucket without data.
    ///
    /// It connects only when it is called, and returns `false` without the access of a gateway.
    static func lossFinder(_ masters: MasterList) -> @Sendable (BucketName) async -> Bool {
        let opened = Mutex<BucketSession?>(nil)
        return { name in
            let session = opened.withLock { session in
                session = session ?? (try? BucketSession(masters))
                return session
            }
            let isMissing = try? await session?.perform(in: name) {
                try await SweepRecord(of: $0).finding(every: .zero) == .dataMissing
            }
            return isMissing == true
        }
    }

    func run<Value: Sendable>(_ body: @escaping @Sendable () async throws -> Value) throws -> Value
    {
        try Work.run { () async throws(CommandFailure) in try await perform(body) }
    }

    func run<Value: Sendable>(
        in name: String, _ body: @escaping @Sendable (BucketHandle) async throws -> Value
    ) throws -> Value {
        let name = try Self.bucket(name)
        return try run { try await body(BucketHandle(name, link, cache)) }
    }
}
