import HTTPServer
import Images
package import Metrics
import Model
import Needles
import Platform
import ReplicaControl
import Replication
import Synchronization
package import Volume

/// The Prometheus metrics of a volume server.
package struct VolumeMetrics {
    private let service: VolumeService

    package init(_ service: VolumeService) { self.service = service }

    /// Writes the server's metrics, using SeaweedFS's names where they exist.
    package func write(to text: inout MetricsText) async {
        await RequestMetrics(service: service).write(to: &text)
        service.instruments.write(to: &text)
        let slots = service.store.maxVolumesByDirectory.reduce(0, +)
        text.gauge("SeaweedFS_volumeServer_max_volumes", "Maximum number of volumes.") {
            $0.add(slots)
        }
        let shards = ShardSummary(service)
        shards.write(to: &text)
        TierSummary(service: service).write(to: &text)
        writeVolumes(to: &text, shards)
        writeDirectories(to: &text)
        writeQueues(to: &text)
        writeCopies(to: &text)
        ScrubSummary(service).write(to: &text, service.instruments)
        service.reads.images?.write(to: &text)
        text.counter(
            "weed_invalid_tokens_total", "Requests without a valid token, refused or not."
        ) { $0.add(service.counters.invalidTokens.load(ordering: .relaxed)) }
        text.gauge(
            "weed_clock_untrusted_seconds",
            "How far the time by which expired files are deleted is behind this server's clock."
        ) { $0.add(service.store.clock.state.lag) }
        text.histogram("weed_sync_seconds", "Latency of syncing writes to disk.") {
            $0.add(service.store.syncTimes)
        }
    }

    private func writeVolumes(to text: inout MetricsText, _ shards: ShardSummary) {
        let encoded = shards.collections
        let thinSizes = service.store.thinSizes
        let collections = Dictionary(grouping: service.store.volumes.map(\.info)) {
            ExactName($0.collection)
        }
        .sorted { $0.key < $1.key }.map { (key: $0.key.text, value: $0.value) }
        let lowOnSpace = Set(service.store.volumes.filter(\.isLowOnSpace).map(\.id))
        text.gauge("SeaweedFS_volumeServer_volumes", "Volumes by collection.") {
            for (name, volumes) in collections {
                $0.add(["collection": name, "type": "volume"], volumes.count)
            }
            for (name, count, _) in encoded {
                $0.add(["collection": name, "type": "ec_shards"], count)
            }
        }
        text.gauge(
            "SeaweedFS_volumeServer_read_only_volumes",
            "Read-only volumes, by whether they accept deletes."
        ) {
            for (name, volumes) in collections {
                let closed = volumes.filter { $0.readOnlyReason != nil }
                let deletable = closed.count { $0.readOnlyCanDelete }
                $0.add(["collection": name, "type": "IsReadOnly"], closed.count)
                $0.add(["collection": name, "type": "noWriteCanDelete"], deletable)
                $0.add(
                    ["collection": name, "type": "noWriteOrDelete"], closed.count - deletable)
                let low = volumes.count { lowOnSpace.contains($0.id) }
                $0.add(["collection": name, "type": "isDiskSpaceLow"], low)
            }
        }
        text.gauge(
            "SeaweedFS_volumeServer_total_disk_size",
            "Size of data files, and bytes that a vacuum would reclaim."
        ) {
            for (name, volumes) in collections {
                let size = volumes.reduce(0) { $0 + (thinSizes[$1.id] ?? $1.size) }
                let garbage = volumes.reduce(0) { $0 + $1.deletedByteCount }
                $0.add(["collection": name, "type": "normal"], size)
                $0.add(["collection": name, "type": "deleted_bytes"], garbage)
            }
            for (name, _, bytes) in encoded { $0.add(["collection": name, "type": "ec"], bytes) }
        }
    }

    private func writeDirectories(to text: inout MetricsText) {
        let directories = service.store.directoryStatuses
        text.gauge(
            "SeaweedFS_volumeServer_resource",
            "Total, used and free bytes of each directory's disk, and those available to uploads."
        ) {
            for (number, directory) in directories.enumerated() {
                for (type, bytes) in [
                    ("all", directory.all), ("used", directory.used), ("free", directory.free),
                    ("avail", service.store.bytesAboveFloor(inDirectory: number)),
                ] { $0.add(["name": directory.path, "type": type], bytes) }
            }
        }
        text.gauge(
            "SeaweedFS_volumeServer_disk_error_status",
            "1 if a directory is not writable."
        ) {
            for directory in directories {
                let isBad = directory.problem != nil
                $0.add(["name": directory.path, "type": "error"], isBad ? 1 : 0)
            }
        }
    }

    private func writeQueues(to text: inout MetricsText) {
        let all = service.directories.all
        text.gauge("weed_directory_stalled", "1 if the disk of a directory does not respond.") {
            for queues in all { $0.add(["name": queues.path], queues.stall == nil ? 0 : 1) }
        }
        text.gauge("weed_directory_waiting_jobs", "Reads and other jobs that wait for a thread.") {
            for queues in all {
                $0.add(["name": queues.path], queues.pools.reduce(0) { $0 + $1.load.waiting })
            }
        }
        text.counter(
            "weed_directory_refused_jobs_total", "Jobs refused by a full queue or a stalled disk."
        ) {
            for queues in all {
                $0.add(["name": queues.path], queues.pools.reduce(0) { $0 + $1.load.refused })
            }
        }
    }

    private func writeCopies(to text: inout MetricsText) {
        let phases = service.store.volumes.map(service.replicas.phase)
        text.gauge("weed_replicas", "Replicas on this server by phase.") {
            for phase in ReplicaPhase.allCases {
                $0.add(["phase": "\(phase)"], phases.count { $0 == phase })
            }
        }
        let hints = service.compatibility.hintLog.hints
        text.gauge(
            "weed_files_owed",
            "Files that may differ between replicas and await repair (pending hints)."
        ) { $0.add(hints.count) }
        text.gauge(
            "weed_files_owed_oldest_seconds", "Age of the oldest pending hint."
        ) {
            let now = WallClock.seconds
            let first = min(hints.values.min() ?? now, now)
            $0.add(now - first)
        }
    }
}
