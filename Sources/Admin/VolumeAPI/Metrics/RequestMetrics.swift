import HTTPServer
import Metrics
import Synchronization
import Volume

/// The part of ``VolumeMetrics`` about HTTP requests.
struct RequestMetrics {
    private static let prefix = "SeaweedFS_volumeServer_"

    let service: VolumeService

    /// Writes the HTTP request metrics of the main port and the read-only public port.
    func write(to text: inout MetricsText) async {
        let (mainTraffic, publicTraffic) = await service.traffic()
        let stages = [
            ("writeToLocalDisk", service.instruments.localWrites),
            ("writeToReplicas", service.instruments.replicatedWrites),
        ]
        mainTraffic?.write(prefix: Self.prefix, stages: stages, to: &text)
        publicTraffic?.write(prefix: "weed_public_port_", stages: [], to: &text)
        let ports = [mainTraffic, publicTraffic].compactMap(\.self)
        writeFailures(of: ports, to: &text)
        let budgets = service.directories.all.flatMap { [$0.budget, $0.memberBudget] }
        let sizes = [
            (
                "in_flight_upload_size", "Bytes of uploads held in memory.",
                UInt64(budgets.reduce(0) { $0 + $1.used })
            ),
            (
                "concurrent_upload_limit", "Bytes that uploads may hold in memory.",
                UInt64(budgets.reduce(0) { $0 + $1.capacity })
            ),
            (
                "in_flight_download_size", "Bytes of responses that remain to be sent.",
                ports.reduce(0) { $0 + $1.unsentBytes }
            ),
            ("concurrent_download_limit", "0: downloads are streamed, and have no limit.", 0),
        ]
        for (name, help, bytes) in sizes {
            text.gauge(Self.prefix + name, help) { $0.add(bytes) }
        }
    }

    private func writeFailures(of ports: [Traffic], to text: inout MetricsText) {
        func count(withStatus status: Int) -> UInt64 {
            ports.flatMap(\.requests)
                .filter { $0.key.status == status && ["GET", "HEAD"].contains($0.key.method) }
                .reduce(0) { $0 + $1.value }
        }
        let damaged = service.reads.failures.damagedReads.load(ordering: .relaxed)
        text.counter(Self.prefix + "handler_total", "Errors and proxied reads, by type.") {
            $0.add(["type": "errorCRC"], damaged)
            $0.add(["type": "errorGetInternal"], count(withStatus: 500))
            $0.add(["type": "errorGetNotFound"], count(withStatus: 404))
            $0.add(service.instruments.handlers)
        }
        let counts = [
            (
                "file_read_failures", "Reads that were answered with 404 or 500.",
                count(withStatus: 404) + count(withStatus: 500)
            ),
            ("file_read_invalid_needles", "Reads that met a damaged record.", damaged),
            (
                "file_write_failures", "Uploads and deletes that failed.",
                service.counters.failures.load(ordering: .relaxed)
            ),
        ]
        for (name, help, count) in counts {
            text.counter(Self.prefix + name, help) { $0.add(count) }
        }
    }
}

extension Traffic {
    fileprivate func write(
        prefix: String, stages: [(String, Instruments.Stage)], to text: inout MetricsText
    ) {
        text.counter(prefix + "request_total", "Requests by method and status.") {
            let sorted = requests.sorted {
                ($0.key.method, $0.key.status) < ($1.key.method, $1.key.status)
            }
            for (kind, count) in sorted {
                $0.add(["type": kind.method, "code": "\(kind.status)"], count)
            }
        }
        text.histogram(
            prefix + "request_seconds", "Time from request to the start of the response."
        ) {
            for (method, durations) in durations.sorted(by: { $0.key < $1.key }) {
                $0.add(["type": method], durations)
            }
            for (name, stage) in stages { $0.add(["type": name], stage.durations.value) }
        }
        text.gauge(prefix + "in_flight_requests", "Requests in flight.") {
            for (method, count) in underWay.sorted(by: <) { $0.add(["type": method], count) }
            for (name, stage) in stages {
                $0.add(["type": name], stage.inFlight.load(ordering: .relaxed))
            }
        }
    }
}
