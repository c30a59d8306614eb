internal import Platform

/// The state of a backup directory in Prometheus's text format, for the textfile collector of the node exporter.
package struct BackupMetrics {
    package let text: String

    /// The metrics after a run that has just ended.
    package init(_ directory: BackupDirectory, _ scope: VolumeScope, hasSucceeded: Bool) {
        let labels = [
            ("dir", PathText.shown(directory.path)), ("volume", scope.volume.map { "\($0)" }),
            // Prometheus takes an empty label for an absent one.
            ("collection", scope.collection.map { $0.isEmpty ? "(none)" : PathText.shown($0) }),
        ].compactMap { name, value in value.map { "\(name)=\"\(BackupMetrics.escaped($0))\"" } }
        let last = try? directory.lastCompleteGeneration(of: scope)
        let gauges: [(name: String, help: String, value: UInt64)] = [
            (
                "last_complete_timestamp_seconds",
                "When the last complete backup began; 0 if there is none.", last?.started ?? 0
            ),
            ("last_run_timestamp_seconds", "When the last run ended.", WallClock.seconds),
            ("last_run_success", "1 if the last run was complete, else 0.", hasSucceeded ? 1 : 0),
        ]
        text = gauges.map { name, help, value in
            """
            # HELP weed_backup_\(name) \(help)
            # TYPE weed_backup_\(name) gauge
            weed_backup_\(name){\(labels.joined(separator: ","))} \(value)

            """
        }.joined()
    }

    private static func escaped(_ value: String) -> String {
        value.unicodeScalars.map { scalar -> String in
            scalar == "\n" ? "\\n" : ["\\", "\""].contains(scalar) ? "\\\(scalar)" : "\(scalar)"
        }.joined()
    }
}
