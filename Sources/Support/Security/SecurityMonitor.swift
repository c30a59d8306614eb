import Locks

/// Reloads the security settings of a running server, and passes them to subscribed components.
///
/// A reload is all or nothing: every subscriber validates the new settings before any applies them.
package final class SecurityMonitor: Sendable {
    /// Validates settings without side effects, and returns a closure that applies them.
    package typealias Prepare = @Sendable (SecuritySettings) throws -> () -> Void

    private struct Subscriber {
        var name: String
        var files: @Sendable (SecuritySettings) -> [String]
        var prepare: Prepare
    }

    /// The settings and the contents of the files they name, with `nil` for an unreadable file.
    private struct Snapshot: Equatable {
        var settings: Result<SecuritySettings, SecurityError>
        var files: [String?] = []
    }

    private struct State {
        var subscribers: [Subscriber] = []
        /// The input of the last reload, whether or not it succeeded.
        var attempted: Snapshot
        /// The snapshot taken by the last poll.
        var polled: Snapshot?
    }

    /// How often ``poll()`` should be called.
    package static let pollInterval = Duration.seconds(2)

    private let sources: SecuritySources
    private let state: Mutex<State>
    private let effective: Mutex<(settings: SecuritySettings, failure: SecurityError?)>

    /// Begins with `settings`, which were loaded from `sources`.
    package init(_ settings: SecuritySettings, sources: SecuritySources) {
        self.sources = sources
        state = Mutex(State(attempted: Snapshot(settings: .success(settings))))
        effective = Mutex((settings, nil))
    }

    /// The settings in effect.
    package var current: SecuritySettings { effective.withLock { $0.settings } }

    /// Why the last reload failed; `nil` if it succeeded.
    package var failure: SecurityError? { effective.withLock { $0.failure } }

    /// Applies the current settings with `prepare` now, and new ones at every reload.
    ///
    /// A change in the contents of `files`, such as certificates, causes a reload too. This replaces an
    /// earlier subscriber of the same name.
    package func subscribe(
        _ name: String, files: @escaping @Sendable (SecuritySettings) -> [String] = { _ in [] },
        prepare: @escaping Prepare
    ) throws {
        try state.withLock { state in
            state.subscribers.removeAll { $0.name == name }
            state.subscribers.append(Subscriber(name: name, files: files, prepare: prepare))
            // The snapshot marks every subscriber's files as loaded, so it could hide a change made
            // after an earlier subscriber read them. Take it only if this subscriber adds files.
            if !files(current).isEmpty {
                state.attempted = snapshot(of: .success(current), for: state.subscribers)
            }
            try prepare(current)()
        }
    }

    /// Reads and applies the settings, as SIGHUP asks; after an error the previous ones stay in effect.
    package func reload() throws(SecurityError) {
        try state.withLock { apply(snapshot(of: load(), for: $0.subscribers), &$0) }.get()
    }

    /// Reloads if the files have changed or the last reload failed, and returns the result.
    ///
    /// Returns `nil` if no reload was attempted, or if a retry failed with the same error again.
    /// Retrying unchanged files is useful because a certificate may not have been valid yet.
    ///
    /// Two polls in a row must see the same contents, so that neither a half-written file nor a
    /// certificate without its new key is loaded.
    package func poll() -> Result<Void, SecurityError>? {
        state.withLock { state in
            var seen = snapshot(of: load(), for: state.subscribers)
            if case .success(let new) = seen.settings, let path = current.path,
                new.isFileEmpty, !current.isFileEmpty
            {
                seen.settings = .failure(
                    SecurityError(
                        "\(path) is missing or empty; send SIGHUP if that is intended, but to turn tokens "
                            + "off, restore it with key = \"\""))
            }
            defer { state.polled = seen }
            let isChanged = seen != state.attempted
            let previous = failure
            guard isChanged || previous != nil, seen == state.polled else { return nil }
            let outcome = apply(seen, &state)
            return isChanged || failure != previous ? outcome : nil
        }
    }

    private func load() -> Result<SecuritySettings, SecurityError> {
        Result { () throws(SecurityError) in try sources.load() }
    }

    private func snapshot(
        of settings: Result<SecuritySettings, SecurityError>, for subscribers: [Subscriber]
    ) -> Snapshot {
        guard case .success(let found) = settings else { return Snapshot(settings: settings) }
        let paths = subscribers.flatMap { $0.files(found) }
        return Snapshot(settings: settings, files: paths.map { try? sources.readFile($0) })
    }

    private func apply(_ seen: Snapshot, _ state: inout State) -> Result<Void, SecurityError> {
        state.attempted = seen
        do {
            let settings = try seen.settings.get()
            let commits = try state.subscribers.map { try $0.prepare(settings) }
            // If a file changed meanwhile, a subscriber may have loaded a version it did not
            // validate.
            guard snapshot(of: seen.settings, for: state.subscribers) == seen else {
                throw SecurityError(
                    "a certificate or key changed during the reload, which is retried")
            }
            for commit in commits { commit() }
            effective.withLock { $0 = (settings, nil) }
            return .success(())
        } catch {
            let failure = SecurityError("\(error)")
            effective.withLock { $0.failure = failure }
            return .failure(failure)
        }
    }
}
