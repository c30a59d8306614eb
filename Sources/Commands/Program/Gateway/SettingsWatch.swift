import CommandSupport
import Gateway
import Locks
import Log
import Security

/// Applies a gateway's files whenever they change; invalid ones leave the last in effect.
final class SettingsWatch: Sendable {
    private let settings: GatewaySettings
    private let logger: Logger
    private let refused = Mutex<Set<[String?]>>([])

    init(_ settings: GatewaySettings, _ logger: Logger) {
        self.settings = settings
        self.logger = logger
    }

    /// Whether a file differs from what is in effect, so that a restart would fail.
    var hasFailedReload: Bool { refused.withLock { !$0.isEmpty } }

    /// Returns the keys in the text of the key file, and logs what the operator should know about it.
    func loadKeys(_ text: String?, for occasion: KeyRing.Occasion) throws(CommandFailure) -> KeyRing
    {
        let keys = try settings.keys(in: text, for: occasion)
        let (warnings, others) = settings.remarks(on: keys)
        for line in warnings { logger.warning(line) }
        for line in others { logger.info(line) }
        return keys
    }

    /// Follows files that belong together, whose texts were `first`, until the task is cancelled.
    func follow(
        _ paths: [String?], from first: [String?],
        apply: @escaping @Sendable ([String?]) throws -> Void
    ) -> Task<Void, Never> {
        Task {
            let logger = logger.countingRepeats()
            var applied = first
            while (try? await Task.sleep(for: SecurityMonitor.pollInterval)) != nil {
                do {
                    let texts = try paths.map(settings.read)
                    if texts != applied {
                        try apply(texts)
                        applied = texts
                        logger.info("the S3 gateway has reloaded \(paths[0] ?? "")")
                    }
                    refused.withLock { _ = $0.remove(paths) }
                } catch {
                    refused.withLock { _ = $0.insert(paths) }
                    logger.error("the S3 gateway keeps its previous settings: \(error)")
                }
            }
        }
    }
}
