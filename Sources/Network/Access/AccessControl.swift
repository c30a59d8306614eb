import Locks

/// Holds a running server's access policy, which is replaced when security settings are reloaded.
public final class AccessControl: Sendable {
    /// The response header that says why a request was refused.
    ///
    /// It is used in responses whose body must stay empty for compatibility with SeaweedFS.
    public static let refusalHeader: StaticString = "x-weed-refusal"

    /// The server's names, which a reload leaves as they are.
    package let hostNames = HostNames()

    /// Every request asks for the policy, so each processor has a copy.
    private let current: Striped<AccessPolicy>
    private let replacing = Mutex(())
    private let isGuardingReads: Atomic<Bool>
    private let reloadFailed = Atomic(false)
    private let certificateExpires = Atomic(false)

    /// Creates an instance with an initial policy.
    public init(_ policy: AccessPolicy = AccessPolicy()) {
        current = Striped(policy)
        isGuardingReads = Atomic(policy.guardsReads)
    }

    /// The policy in effect.
    public var policy: AccessPolicy { current.withLocalLock { $0 } }

    /// Returns whether the caller is admitted and writes use no tokens, so that it may assign and
    /// write without further checks.
    ///
    /// This is cheaper than asking ``policy``, which makes a copy.
    public func admitsWithoutToken(_ caller: Caller) -> Bool {
        current.withLocalLock { !$0.writeTokens.hasKey && $0.admits(caller) }
    }

    /// Whether the policy affects reads; lock-free, because every read checks it.
    public var guardsReads: Bool { isGuardingReads.load(ordering: .relaxed) }

    /// Whether the last reload failed, so that the settings on disk are not those in effect.
    package var hasFailedReload: Bool {
        get { reloadFailed.load(ordering: .relaxed) }
        set { reloadFailed.store(newValue, ordering: .relaxed) }
    }

    /// Whether a certificate in use, or its CA, is about to expire.
    package var hasExpiringCertificate: Bool {
        get { certificateExpires.load(ordering: .relaxed) }
        set { certificateExpires.store(newValue, ordering: .relaxed) }
    }

    /// Puts another policy into effect.
    public func replace(with policy: AccessPolicy) {
        replacing.withLock { _ in
            current.withEachLock { $0 = policy }
            isGuardingReads.store(policy.guardsReads, ordering: .relaxed)
        }
    }
}
