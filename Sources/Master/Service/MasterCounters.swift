package import Metrics

/// The master's event counters, which are not reset when leadership changes.
package struct MasterCounters: Sendable {
    /// Leader changes, labelled with the new leader's address.
    let leaderChanges = EventCounter("type")
    let heartbeats = EventCounter("type", starting: ["total"], ["error"])
    let volumeCreations = EventCounter("result", starting: ["success"], ["failure"])
    /// Assigns that found no writable volume at first.
    let failedPicks = EventCounter(starting: [])
    /// Assigns that were refused, because no volume could be created either.
    let assignsWithoutVolume = EventCounter("collection", starting: [""])

    func count(_ heartbeat: Heartbeat, isNew: Bool) {
        let kinds = [
            ("total", true), ("dataNode", isNew),
            ("Volumes", heartbeat.volumes != nil || heartbeat.repeatsList),
            ("newVolumes", !heartbeat.added.isEmpty),
            ("changedVolumes", !heartbeat.changed.isEmpty && !heartbeat.repeatsList),
            ("deletedVolumes", !heartbeat.removed.isEmpty),
        ]
        for (kind, applies) in kinds where applies { heartbeats.add(kind) }
    }

    package func write(overflows: EventCounter, to text: inout MetricsText) {
        let counters = [
            ("leader_changes", "Changes of the leader, by its address.", leaderChanges),
            ("received_heartbeats", "Heartbeats, by what they carried.", heartbeats),
            ("volume_creation_total", "Attempts to create a volume.", volumeCreations),
            ("pick_for_write_error", "Times that an assign found no writable volume.", failedPicks),
            ("broadcast_to_full", "Updates that a slow client had no room for.", overflows),
        ]
        for (name, help, counter) in counters {
            text.counter("SeaweedFS_master_" + name, help) { $0.add(counter) }
        }
        text.counter("weed_assigns_without_volume_total", "Assigns refused for lack of a volume.") {
            $0.add(assignsWithoutVolume)
        }
    }
}
