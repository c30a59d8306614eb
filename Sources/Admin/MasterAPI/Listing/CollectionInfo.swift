import Cluster
import Master
import Model
import ReplicaControl

extension Topology {
    /// Writes a `/collection/info` object with the totals of `layouts`.
    ///
    /// With `counted`, the object includes the field `VolumeCount`, set to the number of layouts.
    func writeCollection(
        _ name: String, _ layouts: [Layout], counted: Bool, version: String,
        to json: inout JSONWriter
    ) {
        var files: UInt64 = 0
        var used: UInt64 = 0
        var count = 0
        for id in layouts.flatMap(\.volumes) {
            guard let entry = volumes[id], let copy = infos(entry).first else {
                continue
            }
            count += 1
            files = files.saturatingAdd(copy.fileCount - min(copy.deleteCount, copy.fileCount))
            used = used.saturatingAdd(entry.liveBytes)
        }
        json.object {
            $0.field("Collection", name)
            $0.field("FileCount", files)
            $0.field("TotalSize", volumeSizeLimit.saturatingMultiply(UInt64(count)))
            $0.field("UsedSize", used)
            $0.field("Version", version)
            if counted { $0.field("VolumeCount", layouts.count) }
        }
    }
}
