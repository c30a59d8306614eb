import Model

/// Named leases that admin tools hold while they change the cluster.
///
/// All times are in nanoseconds, on the clock of ``now``.
struct AdminLocks: Sendable {
    private static let origin = (unix: UnixTime.nanoseconds, instant: ContinuousClock.now)

    /// The current time, on a monotonic clock that is offset to Unix time, as clients expect.
    ///
    /// Setting the system clock neither ends nor extends a lease.
    static var now: Int64 {
        let origin = origin
        let (seconds, attoseconds) = (ContinuousClock.now - origin.instant).components
        return origin.unix + seconds * 1_000_000_000 + attoseconds / 1_000_000_000
    }

    /// How long a lock is held without being renewed.
    static let lease: Int64 = 10_000_000_000
    /// The maximum number of locks.
    static let limit = 1000
    /// The maximum stored length of a name, client or message, in bytes.
    static let textBytes = 1024

    private static func cut(_ text: String) -> String {
        text.utf8.count <= textBytes
            ? text : String(decoding: text.utf8.prefix(textBytes), as: UTF8.self)
    }

    private struct Lock {
        var token: Int64
        var time: Int64
        /// When the lock was acquired; renewals keep it.
        var since: Int64
        var client: String
        var message: String
    }

    private var locks: [String: Lock] = [:]

    /// Acquires or renews a lock, and returns a new token and time.
    ///
    /// A renewal must present the token and time from the previous call.
    mutating func lease(
        _ name: String, token: Int64, time: Int64, client: String, message: String, now: Int64
    ) throws(AdminLockRefusal) -> (token: Int64, time: Int64) {
        let name = AdminLocks.cut(name)
        if let held = holder(name, now: now), held.token != token || held.time != time {
            throw AdminLockRefusal.held(client: held.client, message: held.message)
        }
        locks = locks.filter { now - $0.value.time < AdminLocks.lease }
        guard locks[name] != nil || locks.count < AdminLocks.limit else {
            throw AdminLockRefusal.tooMany
        }
        let renewed = Lock(
            token: Int64.random(in: 1 ... .max),
            time: max(now, (locks[name]?.time ?? 0) + 1), since: locks[name]?.since ?? now,
            client: AdminLocks.cut(client), message: AdminLocks.cut(message))
        locks[name] = renewed
        return (renewed.token, renewed.time)
    }

    /// Releases a lock if `token` and `time` match its current lease.
    mutating func release(_ name: String, token: Int64, time: Int64) {
        let name = AdminLocks.cut(name)
        guard let held = locks[name], held.token == token, held.time == time else { return }
        locks[name] = nil
    }

    /// Returns who holds a lock, why and since when; `nil` if the lock is free.
    func status(_ name: String, now: Int64) -> (client: String, message: String, since: Int64)? {
        holder(AdminLocks.cut(name), now: now).map { ($0.client, $0.message, $0.since) }
    }

    private func holder(_ name: String, now: Int64) -> Lock? {
        locks[name].flatMap { now - $0.time < AdminLocks.lease ? $0 : nil }
    }
}

/// The reason why a lock was not granted.
enum AdminLockRefusal: Error, Sendable, Hashable, CustomStringConvertible {
    case held(client: String, message: String)
    case tooMany

    var description: String {
        switch self {
        case .held(let client, let message): "\(LegacyError.lockHeld) \(client): \(message)"
        case .tooMany: "the limit of \(AdminLocks.limit) admin locks is reached"
        }
    }
}
