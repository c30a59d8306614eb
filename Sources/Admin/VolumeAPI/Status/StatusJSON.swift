import Model
import Needles
import ReplicaControl
import Volume

/// Writes the parts of the `/status` response.
enum StatusJSON {
    /// Returns the info of each volume, sorted by id.
    static func sorted(_ volumes: [Volume]) -> [VolumeInfo] {
        volumes.map(\.info).sorted { $0.id < $1.id }
    }

    static func write(_ directory: DirectoryStatus, to json: inout JSONWriter) {
        func percent(_ part: UInt64) -> Double {
            guard directory.all > 0 else { return 0 }
            return (Double(part) / Double(directory.all) * 10_000).rounded() / 100
        }
        json.object {
            $0.field("dir", directory.path)
            $0.field("all", directory.all)
            $0.field("used", directory.used)
            $0.field("free", directory.free)
            $0.field("percent_free", percent(directory.free))
            $0.field("percent_used", percent(directory.used))
            if let problem = directory.problem { $0.field("problem", problem) }
        }
    }
}

extension StatusJSON {
    /// Writes the JSON object for the progress and the findings of a volume's scrub.
    static func write(scrubOf volume: Volume, to json: inout JSONWriter) {
        let status = volume.scrubStatus
        json.object {
            $0.field("Id", UInt64(volume.id))
            if let time = status.scrubbedAt { $0.field("ScrubbedAt", time) }
            if let position = status.position { $0.field("Position", position) }
            let damaged = volume.damagedFiles.keys.sorted { $0.key < $1.key }
            guard !damaged.isEmpty else { return }
            $0.array("DamagedFiles") { for id in damaged { $0.value(id.description) } }
        }
    }

    static func write(_ shard: ShardStatus, to json: inout JSONWriter) {
        json.object {
            $0.field("Id", UInt64(shard.id.volume))
            $0.field("Collection", shard.collection)
            $0.field("Encoding", Encoding.name(of: shard.id.encoding))
            $0.field("Number", shard.id.number)
            if let ratio = shard.ratio { $0.field("Ratio", ratio.description) }
            $0.field("DiskId", UInt64(shard.diskID))
            $0.field("Size", shard.size)
            $0.field("Damaged", shard.isDamaged)
            $0.field("ScrubOverdue", shard.isScrubOverdue)
        }
    }

    /// Writes the JSON object for a volume that lost part of its data file.
    static func write(lossOf volume: Volume, to json: inout JSONWriter) {
        json.object {
            $0.field("Id", UInt64(volume.id))
            $0.field("LostBytes", volume.lostBytes)
        }
    }

    /// Writes the JSON object for a volume that is not served because only SeaweedFS supports its
    /// storage format.
    static func write(_ volume: UnservedVolume, to json: inout JSONWriter) {
        json.object {
            $0.field("Id", UInt64(volume.id))
            $0.field("Collection", volume.collection)
            $0.field("Directory", volume.directory)
            $0.field("Reason", volume.reason)
        }
    }
}
