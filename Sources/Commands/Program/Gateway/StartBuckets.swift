import BucketMessages
import Buckets
import CommandSupport
import Flags
import Gateway
import Locks
import Log
import Model
import Sockets

/// Creates the buckets of `-s3.buckets`, and tells a new user how to reach the gateway.
final class StartBuckets: Sendable {
    /// How long the S3 port stays closed for the buckets, so that a first request finds them.
    private static let startTimeout = Duration.seconds(10)
    private static let longestPause = Duration.seconds(10)

    private let names: [BucketName]
    private let link: ClusterLink.OnLoop
    private let cache: BucketCache
    private let logger: Logger
    private let ready = Mutex<Set<BucketName>>([])

    /// Reads the flag, whose values may each be a list.
    static func read(_ flags: FlagReader, prefix: String) -> [String] {
        flags.accept(prefix + "bucket", for: prefix + "buckets")
        return flags.values(
            prefix + "buckets", "Comma-separated buckets to create at the start, unless they exist."
        ).flatMap(CommaList.items)
    }

    /// Returns the buckets that the flag names, or throws if a name is invalid.
    static func checked(_ values: [String], prefix: String) throws -> [BucketName] {
        try values.map { text in
            guard let name = BucketName(text) else {
                throw UsageError(
                    "-\(prefix)buckets has \(text.shellWord), but \(BucketName.rule)")
            }
            return name
        }
    }

    init(_ names: [BucketName], _ link: ClusterLink.OnLoop, _ cache: BucketCache, _ logger: Logger)
    {
        self.names = names
        self.link = link
        self.cache = cache
        self.logger = logger.countingRepeats()
    }

    /// Waits briefly for the buckets, and returns the task that goes on until all of them exist.
    func begin() async -> Task<Void, Never> {
        let deadline = ContinuousClock.now + Self.startTimeout
        let timer = Task { try await Task.sleep(until: deadline) }
        let task = link.loop.spawn { [self] in
            await createAll(quietUntil: deadline)
            timer.cancel()
        }
        await withTaskCancellationHandler {
            _ = await timer.result
        } onCancel: {
            timer.cancel()
        }
        return task
    }

    private func createAll(quietUntil deadline: ContinuousClock.Instant) async {
        var pending = names
        var pause = Duration.milliseconds(50)
        while !pending.isEmpty {
            for name in pending {
                do {
                    try await create(name)
                    ready.withLock { _ = $0.insert(name) }
                } catch let error as BucketError where error.kind == .nameTaken {
                    logger.error("bucket \(name) is not created: \(error)")
                } catch {
                    // Failures are expected until the masters and volume servers have met.
                    if ContinuousClock.now >= deadline, !Task.isCancelled {
                        logger.warning("bucket \(name) is not created yet: \(error)")
                    }
                    continue
                }
                pending.removeAll { $0 == name }
            }
            guard !pending.isEmpty, (try? await Task.sleep(for: pause)) != nil else { return }
            pause = min(pause * 2, ContinuousClock.now < deadline ? .seconds(1) : Self.longestPause)
        }
    }

    private func create(_ name: BucketName) async throws {
        let life = BucketLife(BucketHandle(name, link, cache))
        // An existing bucket is only read, because a full cluster or a standby refuses the creation.
        if try await life.needsCreation() { return try await life.create() }
        if (try? await life.creationTime()) == nil { try await life.create() }
    }

    /// Returns the lines of the startup report that follow the gateway's address.
    func report(endpoint: String, keyFile: String?) -> [String] {
        let done = ready.withLock { $0 }
        let found = names.filter(done.contains)
        let missing = names.filter { !done.contains($0) }
        let example = found.first.map { "cp /etc/hostname s3://\($0)/" } ?? "mb s3://photos"
        let lines: [String?] = [
            keyFile.map {
                "  S3 keys        in \($0); `weed key create -config=\($0.shellWord)` adds one"
            } ?? "  S3 key         that of AWS_ACCESS_KEY_ID, which may do everything",
            found.isEmpty ? nil : "  buckets        \(found.listed())",
            missing.isEmpty
                ? nil : "  not created    \(missing.listed()); `weed bucket create` says why",
            "try it: aws --endpoint-url \(endpoint.shellWord) s3 \(example)",
        ]
        return lines.compactMap(\.self)
    }
}
