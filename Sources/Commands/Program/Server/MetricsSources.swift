import Access
import CommandSupport
import Glibc
import HTTPServer
import Metrics
import Platform
import Sockets
import Locks

/// Collects the metrics of the process and its components, which register as they start.
final class MetricsSources: Sendable {
    /// Writes the metrics of one component.
    typealias Source = @Sendable (inout MetricsText) async -> Void

    /// The content type of the Prometheus text format.
    static let contentType = "text/plain; version=0.0.4; charset=utf-8"

    private let sources = Mutex<[(part: String, write: Source)]>([])
    private let children = Callback<String, Task<String, Never>>()
    private let hasFailedReload = Callback<Void, Bool>()
    /// The ports with certificates of their own, to which `tls.mode` does not apply.
    private let furtherEndpoints = Mutex<[TLSEndpoint]>([])
    private let startSeconds = clock(CLOCK_REALTIME)
    let access: AccessControl
    private let accessLog: AccessLog?

    init(access: AccessControl, accessLog: AccessLog?) {
        self.access = access
        self.accessLog = accessLog
    }

    /// Registers a component under the name that it has in SeaweedFS's metrics.
    ///
    /// A component that has restarted replaces its earlier self.
    func add(_ part: String, _ write: @escaping Source) {
        sources.withLock { sources in
            sources.removeAll { $0.part == part }
            sources.append((part, write))
        }
    }

    /// Registers the function that adds the metrics of child processes to those of this one.
    func includeChildren(_ merge: @escaping @Sendable (String) async -> String) {
        children.set { own in Task { await merge(own) } }
    }

    /// Counts a failure to reload a component's own files like one of the security settings.
    func watchReloads(_ hasFailed: @escaping @Sendable () -> Bool) {
        hasFailedReload.set(hasFailed)
    }

    /// Reports the certificate and the refused connections of a port like those of the cluster's ports.
    func watchCertificates(of endpoint: TLSEndpoint) {
        furtherEndpoints.withLock { $0.append(endpoint) }
    }

    /// Renders the process metrics and those of all components, or of the component named `only`.
    func text(of only: String? = nil) async -> String {
        var text = MetricsText()
        writeProcess(to: &text)
        TLSStatus().writeMetrics(to: &text, with: furtherEndpoints.withLock { $0 })
        text.gauge(
            "weed_security_reload_failed", "1 if the last reload of the security settings failed."
        ) {
            $0.add(access.hasFailedReload || hasFailedReload() == true ? 1 : 0)
        }
        text.counter("weed_access_log_dropped_lines_total", "Lines that the access log has lost.") {
            $0.add(accessLog?.droppedLines ?? 0)
        }
        for (part, write) in sources.withLock({ $0 }) where only == nil || only == part {
            text.gauge(
                "SeaweedFS_\(part)_start_time_seconds",
                "Start time in seconds since the Unix epoch."
            ) {
                $0.add(startSeconds)
            }
            await write(&text)
        }
        guard only == nil, let merged = children(text.text) else { return text.text }
        return await merged.value
    }

    /// Writes the process-wide metrics under their standard Prometheus and SeaweedFS names.
    private func writeProcess(to text: inout MetricsText) {
        let platform = Version.platform.split(separator: " ")
        text.gauge("SeaweedFS_build_info", "Build information; always 1.") {
            $0.add(
                [
                    "version": Version.text, "goos": String(platform[0]),
                    "goarch": platform.count > 1 ? String(platform[1]) : "",
                    "commit": "unknown", "sizelimit": "8000GB",
                ], 1)
        }
        text.counter("SeaweedFS_upload_error_total", "Failed uploads to other servers, by status.")
        {
            $0.add(EventCounter.uploadErrors)
        }
        text.counter("process_cpu_seconds_total", "Total CPU time in seconds.") {
            $0.add(MetricsSources.clock(CLOCK_PROCESS_CPUTIME_ID))
        }
        text.gauge("process_resident_memory_bytes", "Resident memory in bytes.") {
            $0.add(MemoryUse().own)
        }
        text.gauge("process_open_fds", "Number of open file descriptors.") {
            $0.add(MetricsSources.openDescriptors)
        }
        text.gauge(
            "process_start_time_seconds", "Process start time in seconds since the Unix epoch."
        ) {
            $0.add(startSeconds)
        }
    }

    private static func clock(_ id: clockid_t) -> Double {
        var time = timespec()
        unsafe clock_gettime(id, &time)
        return Double(time.tv_sec) + Double(time.tv_nsec) / 1e9
    }

    private static var openDescriptors: Int {
        guard let folder = unsafe opendir("/proc/self/fd") else { return 0 }
        defer { unsafe closedir(folder) }
        // The count excludes `.`, `..` and the descriptor opened for this listing.
        var count = -3
        while unsafe readdir(folder) != nil { count += 1 }
        return count
    }
}
