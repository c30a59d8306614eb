import ClusterClient
import Metrics
import Platform

/// The state of a backup directory, formatted for Prometheus's textfile collector.
package struct BackupMetrics {
    package let text: String

    /// The metrics after a run that has just ended.
    package init(_ directory: BackupDirectory, _ scope: VolumeScope, hasSucceeded: Bool) {
        let labels = BackupMetrics.labels(directory, scope)
        let last = try? directory.lastCompleteGeneration(of: scope)
        var metrics = MetricsText()
        metrics.gauge(
            "weed_backup_last_complete_timestamp_seconds",
            "When the last complete backup began; 0 if there is none."
        ) { $0.add(labels, last?.started ?? 0) }
        metrics.gauge("weed_backup_last_run_timestamp_seconds", "When the last run ended.") {
            $0.add(labels, WallClock.seconds)
        }
        metrics.gauge("weed_backup_last_run_success", "1 if the last run was complete, else 0.") {
            $0.add(labels, UInt64(hasSucceeded ? 1 : 0))
        }
        text = metrics.text
    }

    private static func labels(
        _ directory: BackupDirectory, _ scope: VolumeScope
    ) -> KeyValuePairs<String, String> {
        let path = PathText.shown(directory.path)
        // The default collection has an empty name. Show it as "(none)", because Prometheus treats
        // an empty label as absent.
        let collection = scope.collection.map { $0.isEmpty ? "(none)" : PathText.shown($0) }
        switch (scope.namesVolumes ? scope.ids.ranges : nil, collection) {
        case (nil, nil): return ["dir": path]
        case (let ids?, nil): return ["dir": path, "volume": ids]
        case (nil, let name?): return ["dir": path, "collection": name]
        case (let ids?, let name?): return ["dir": path, "volume": ids, "collection": name]
        }
    }
}
