import Access
import CommandSupport
import Flags
import Log
import Platform
import Security
import Sockets

/// Reloads a server's security settings, and reports the outcome in the log, status and metrics.
actor SecurityReloader {
    private let monitor: SecurityMonitor
    private let access: AccessSettings
    /// Whether the options file was unusable at the last SIGHUP; polling does not reread that file.
    private var hasInvalidOptions = false

    /// Applies the access settings, and logs their warnings now and after every reload.
    init(_ access: AccessSettings, logger: Logger) throws {
        monitor = try SecurityFile.monitor()
        self.access = access
        try monitor.subscribe("access") { new in
            let apply = try access.prepare(new)
            return {
                apply()
                for line in access.warnings(new) { logger.warning("\(line)") }
            }
        }
    }

    /// Reloads whenever the files change, until the task is cancelled.
    func watch() async {
        while (try? await Task.sleep(for: SecurityMonitor.pollInterval)) != nil {
            let outcome = monitor.poll()
            publish()
            SecurityReloader.log(outcome)
        }
    }

    /// Logs the outcome of a poll, which is `nil` if the files have not changed.
    static func log(_ outcome: Result<Void, SecurityError>?) {
        switch outcome {
        case .success: Terminal.error("weed: security settings changed and were reloaded")
        case .failure(let error):
            Terminal.error("weed: security settings not reloaded: \(error)", .error)
        case nil: break
        }
    }

    /// Handles SIGHUP by reloading the security settings and the allow list in the options file.
    func reload() {
        defer { publish() }
        do {
            hasInvalidOptions = true
            if case .run(let task, _) = try Weed.read(ProcessSetup.arguments),
                let command = task as? any ServerRunnable
            {
                try access.update(command.process)
            }
            hasInvalidOptions = false
            try monitor.reload()
            Terminal.error("weed: SIGHUP: security settings reloaded")
        } catch {
            Terminal.error("weed: SIGHUP: security settings not reloaded: \(error)", .error)
        }
    }

    /// Updates the flags from which the status and the metrics report problems.
    private func publish() {
        access.control.hasFailedReload = hasInvalidOptions || monitor.failure != nil
        access.control.hasExpiringCertificate = TLSStatus().entries.contains {
            $0.context.firstToExpire?.expiresSoon(now: Int64(clamping: WallClock.seconds)) == true
        }
    }
}
