package import Model
package import Needles

/// Collects the damage that reads and volumes have found.
package struct KnownDamage {
    let service: VolumeService

    /// Returns the files that reads or `volumes` know to be damaged, each with a description.
    ///
    /// One key may be reported with several cookies, because a damaged record may have lost its
    /// own, and a client may ask with a wrong one. The result has each key once: with its cookie if
    /// exactly one is known, and otherwise with cookie 0, which a restore also accepts.
    package func files(in volumes: [Volume]) -> [FileID: String] {
        var damaged = service.reads.failures.damaged(in: service.store)
        for last in volumes.compactMap(\.damagedLastFile) { damaged[last.id] = last.reason }
        for volume in volumes { damaged.merge(volume.damagedFiles) { read, _ in read } }
        // The reports are grouped by their file id with cookie 0, called `unknown` below. The
        // descending sort puts known cookies first, so `reports[0]` has one if any report does.
        let byKey = Dictionary(grouping: damaged.sorted { $0.key.cookie > $1.key.cookie }) {
            FileID(volume: $0.key.volume, key: $0.key.key, cookie: 0)
        }
        return Dictionary(
            uniqueKeysWithValues: byKey.map { unknown, reports in
                let isCertain = reports.count { $0.key.cookie != 0 } == 1
                return (isCertain ? reports[0].key : unknown, reports[0].value)
            })
    }

    /// Returns the volumes with gaps (unreadable parts) in their data file, each with a message.
    package func gaps(in volumes: [Volume]) -> [(volume: Volume, text: String)] {
        volumes.filter { $0.lostBytes > 0 }.map { volume in
            (
                volume,
                "volume \(volume.id) lost \(Quantity.size(volume.lostBytes)) of its data file, so "
                    + "files may be missing or outdated"
            )
        }
    }

    /// Describes the damaged files and gaps of `volumes` by data directory, for heartbeats.
    func problems(of volumes: [Volume]) -> [String: String] {
        let damaged = Dictionary(grouping: self.files(in: volumes).keys, by: \.volume)
        var lines: [String: [String]] = [:]
        for (id, files) in damaged.sorted(by: { $0.key < $1.key }) {
            guard let volume = service.store.volume(id) else { continue }
            let directory = service.configuration.store.directories[Int(volume.info.diskID)].path
            let ids = files.sorted { $0.key < $1.key }.listed(8, separator: " ")
            let count = Quantity.count(files.count, "damaged file")
            lines[directory, default: []].append(
                "volume \(id) has \(volume.hasUnlistedDamage ? "at least " : "")\(count) (\(ids))")
        }
        for (volume, text) in gaps(in: volumes) {
            let directory = service.configuration.store.directories[Int(volume.info.diskID)].path
            lines[directory, default: []].append(text)
        }
        return lines.mapValues { $0.listed(5) }
    }
}
