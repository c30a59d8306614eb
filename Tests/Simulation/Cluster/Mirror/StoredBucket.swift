import Allocation
import BucketMessages
import Bytes
import Model

@testable import BucketStorage
@testable import Needles

/// What the disks of a site's current members have of a bucket.
struct StoredBucket {
    let name: BucketName
    let site: SimulatedSite

    init(_ name: BucketName, on site: SimulatedSite) {
        self.name = name
        self.site = site
    }

    var volumes: BucketTable.Volumes { site.world.register.catalog.buckets[name] }

    func members(of id: VolumeID) -> [(volume: Volume, server: Server)] {
        site.currentServers(of: id).compactMap { server in server.volumes[id].map { ($0, server) } }
    }

    /// The members of the names volume; none while the site has several such volumes.
    var nameMembers: [(volume: Volume, server: Server)] {
        volumes.names.count == 1 ? volumes.names.flatMap(members) : []
    }

    /// Returns a record on which all members agree.
    func record(_ key: NeedleKey) -> NameRecord? {
        let all = nameMembers.map { volume, server in
            server.peek(key, in: volume).flatMap { try? NameRecord(stored: $0) }
        }
        return all.allSatisfy { $0?.tag == all[0]?.tag } ? all.first ?? nil : nil
    }

    func object(_ name: [UInt8]) -> NameRecord? { record(RecordKey.object(name)) }

    func records(in keys: ClosedRange<NeedleKey> = RecordKey.objects) -> [NameRecord] {
        ((try? nameMembers.first?.volume.liveKeys(in: keys, limit: 4096).keys) ?? []).compactMap(
            record)
    }

    /// Returns whether a volume of an object has no current member, so that nothing is known of its data.
    func isAway(_ record: NameRecord) -> Bool {
        record.extents.map(\.first.volume).contains {
            volumes.data.contains($0) && members(of: $0).isEmpty
        }
    }

    /// Returns an object's bytes, or `nil` if no member has one of its chunks as a live file.
    func content(of record: NameRecord) -> [UInt8]? {
        var content: [UInt8] = []
        for extent in record.extents {
            guard volumes.data.contains(extent.first.volume) else { return nil }
            let members = members(of: extent.first.volume)
            for key in extent.keys {
                guard let needle = members.lazy.compactMap({ $1.peek(key, in: $0) }).first,
                    let bytes = try? needle.bytes(at: 0, count: needle.length)
                else { return nil }
                content += bytes.readableBytesView
            }
        }
        return content
    }
}
