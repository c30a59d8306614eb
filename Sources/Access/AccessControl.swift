internal import Synchronization

/// The access policy of a running server, which a reload replaces as a whole.
public final class AccessControl: Sendable {
    /// The header that explains a refusal whose body must stay empty, as SeaweedFS's is.
    public static let refusalHeader: StaticString = "x-weed-refusal"

    private let current: Mutex<AccessPolicy>
    private let hasReadKey: Atomic<Bool>
    private let reloadFailed = Atomic(false)

    /// Creates an instance with an initial policy.
    public init(_ policy: AccessPolicy = AccessPolicy()) {
        current = Mutex(policy)
        hasReadKey = Atomic(policy.readTokens.hasKey)
    }

    /// The policy in effect.
    public var policy: AccessPolicy { current.withLock { $0 } }

    /// Whether reads may need a token; lock-free, because every read checks it.
    public var guardsReads: Bool { hasReadKey.load(ordering: .relaxed) }

    /// Whether the last reload failed, so that the settings on disk are not those in effect.
    package var hasFailedReload: Bool {
        get { reloadFailed.load(ordering: .relaxed) }
        set { reloadFailed.store(newValue, ordering: .relaxed) }
    }

    /// Puts another policy into effect.
    public func replace(with policy: AccessPolicy) {
        current.withLock {
            $0 = policy
            hasReadKey.store(policy.readTokens.hasKey, ordering: .relaxed)
        }
    }
}
