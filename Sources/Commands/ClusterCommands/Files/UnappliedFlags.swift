import AdminClient
import AdminDocuments
import ClusterClient
import CommandSupport
import Model

/// Tells the user which placement flags of an upload do not hold for its unchanged files, since
/// those stay where they are.
struct UnappliedFlags: Sendable {
    private struct Lookup: Decodable, Sendable {
        struct Location: Decodable, Sendable { var dataCenter: String? }

        var locations: [Location]?
    }

    /// The number of volumes that are asked for at a time.
    private static let parallel = 8

    let options: UploadOptions
    let client: ClusterClient

    /// The flags that were given, by name.
    private var given: [(name: String, value: String)] {
        [
            (name: "collection", value: options.collection), (name: "ttl", value: options.ttl),
            (name: "replication", value: options.replication), (name: "disk", value: options.disk),
            (name: "dataCenter", value: options.dataCenter),
        ].filter { !$0.value.isEmpty }
    }

    /// Returns the notices about the unchanged files; `counts` has their number in each volume.
    func notices(for counts: [VolumeID: Int]) async -> [String] {
        var files: [String: Int] = [:]
        await Window.inOrder(counts.keys, width: Self.parallel) { id in
            let found = await differences(of: id)
            return (id, found)
        } deliver: { (id: VolumeID, differences: [String]) in
            for text in differences { files[text, default: 0] += counts[id] ?? 0 }
        }
        return files.sorted { $0.key < $1.key }.map { text, count in
            "\(Quantity.count(count, "unchanged file")): \(text); a new -list stores all files again"
        }
    }

    /// Describes each way in which a volume differs from the flags.
    private func differences(of id: VolumeID) async -> [String] {
        guard let volume = try? await client.catalogVolume(id) else {
            return given.map { "-\($0.name)=\($0.value) is not applied" }
        }
        var found: [String] = []
        for (name, value) in given {
            guard let kept = await setting(name, of: volume, unlessItIs: value) else { continue }
            found.append("-\(name)=\(value) is not applied, and \(kept) stays")
        }
        let ttl = volume.info.ttl
        if !ttl.isNone, options.ttl.isEmpty || isTTL(options.ttl, ttl) {
            found.append("the TTL of \(ttl) still counts from the first upload")
        }
        return found
    }

    /// Describes a volume's setting for the flag `name`, or returns `nil` if it meets `value`.
    private func setting(_ name: String, of volume: CatalogVolume, unlessItIs value: String) async
        -> String?
    {
        switch name {
        case "collection":
            guard !volume.collection.isExactly(value) else { return nil }
            return volume.collection.isEmpty
                ? "the default collection" : "collection \(volume.collection)"
        case "ttl":
            let ttl = volume.info.ttl
            guard !isTTL(value, ttl) else { return nil }
            return ttl.isNone ? "the unlimited lifetime" : "the TTL of \(ttl) from the first upload"
        case "replication":
            let kept = volume.decodedReplication ?? volume.replication
            let isMet = (try? ReplicaPlacement(parsing: value)).map { "\($0)" } == kept
            return isMet ? nil : "replication \(kept)"
        case "disk":
            let kept = volume.diskType.isEmpty ? "hdd" : volume.diskType
            return kept == value.lowercased() ? nil : "disk type \(kept)"
        default:
            let lookup = try? await client.find(
                Lookup.self, at: "/dir/lookup", [("volumeId", "\(volume.volume)")])
            let centers = lookup?.locations?.compactMap(\.dataCenter) ?? []
            return centers.contains(value) ? nil : "the placement"
        }
    }

    private func isTTL(_ text: String, _ ttl: TimeToLive) -> Bool {
        (try? TimeToLive(parsing: text))?.seconds == ttl.seconds
    }
}
