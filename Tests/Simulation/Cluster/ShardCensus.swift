import Bytes
import Erasure
import Model
import Platform
import Locks

@testable import DiskSupport
@testable import Needles
@testable import Shards

/// Where a thin replica expects a file in its base.
struct BasePlace: Hashable {
    let encoding: Encoding
    let key: Int
    let offset: UInt64
    let size: UInt32
}

/// The shard files of one volume on all disks, read behind the servers' backs.
struct ShardCensus {
    struct File {
        unowned let machine: Machine
        let path: String
        let id: ShardID
        let inode: Inode
        /// The encoding of which this is an intact shard.
        var intact: Encoding?

        /// A handle that works while the machine has no power.
        var handle: SimulatedFile { SimulatedFile(path: path, inode: inode, disk: SimulatedDisk()) }
    }

    private(set) var files: [File] = []
    private var contents: [BasePlace: Content] = [:]

    init() {}

    /// Lists the files, and reads those that `earlier` lacks or that have `changed`.
    init(of volume: VolumeID, on machines: [Machine], earlier: ShardCensus, changed: Inode?) {
        for machine in machines {
            for (path, id, inode) in machine.shardFiles(of: volume) {
                var file = File(machine: machine, path: path, id: id, inode: inode)
                if inode !== changed, let old = earlier.files.first(where: { $0.inode === inode }) {
                    file.intact = old.intact
                } else if case let shard = ShardFile(file.handle),
                    let encoding = try? shard.header()?.encoding,
                    shard.isIntact(as: id, of: encoding)
                {
                    file.intact = encoding
                }
                files.append(file)
            }
        }
    }

    /// The numbers of the shards that have an intact copy, not counting those on one machine.
    func intact(_ encoding: Encoding, without machine: Machine? = nil) -> Set<Int> {
        Set(files.filter { $0.intact == encoding && $0.machine !== machine }.map(\.id.number))
    }

    /// Returns what all copies of all shards together have at a place.
    mutating func content(at place: BasePlace, of volume: VolumeID, bucket: SimulatedBucket?)
        -> Content
    {
        if let known = contents[place] { return known }
        let sources = files.filter { $0.id.encoding == place.encoding.id }
        let base = ShardHost.base(
            place.encoding, of: volume, files: sources.map { ($0.id.number, $0.handle) })
        var bytes = [UInt8](repeating: 0, count: Int(Record.length(size: place.size, version: 3)))
        var content = Content.damaged
        var isRead = unsafe bytes.withUnsafeMutableBytes {
            (try? unsafe base.read(into: $0, at: place.offset)) != nil
        }
        if place.encoding.kind == .objects,
            let found = bucket?.bytes(
                place.offset..<place.offset + UInt64(bytes.count), of: place.encoding, in: volume)
        {
            bytes = found
            isRead = true
        }
        if isRead,
            let needle = try? StoredNeedle(
                record: ByteBuffer(bytes: bytes), volume: volume, version: 3, offset: place.offset,
                id: NeedleKey(place.key + 1), size: place.size), needle.cookie == Oracle.cookie
        {
            content = Content(needle)
        }
        contents[place] = content
        return content
    }
}

extension Encoding {
    /// The numbers of shards that are needed, and that exist; objects have none.
    var dataShards: Int { ratio?.data ?? 0 }
    var shardCount: Int { ratio?.total ?? 0 }
}

extension Machine {
    fileprivate func shardFiles(of volume: VolumeID) -> [(String, ShardID, Inode)] {
        let prefixes = directories.map { "\($0.path)/\(world.name(of: volume))." }
        return disk.state.withLock { $0.names }.compactMap { path, inode in
            guard path.utf8.count > 25, prefixes.contains(where: path.hasPrefix),
                let name = ShardName(fileName: String(path.dropFirst("/disk0/".count)))
            else { return nil }
            return (path, name.id, inode)
        }.sorted { $0.0 < $1.0 }
    }

    /// The base of its replica, whether or not the server runs.
    func base(of id: VolumeID) -> Encoding? {
        if server?.isAlive == true, let volume = server?.volumes[id] { return volume.base }
        let path = paths(id).data
        guard let inode = disk.state.withLock({ $0.names[path] }) else { return nil }
        let file = SimulatedFile(path: path, inode: inode, disk: SimulatedDisk())
        return try? ThinHeader(reading: file, volume: id).encoding
    }
}
