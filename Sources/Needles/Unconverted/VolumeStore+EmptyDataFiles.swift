import Log
import Model
import Platform

extension VolumeStore {
    /// Removes the data files without records that would hide SeaweedFS's shards of their volumes.
    ///
    /// `files` has the file names of each directory. The result is the rest of `found`.
    func removingEmptyDataFiles(
        of found: [(Int, VolumeName)], files: [[String]?]
    ) -> [(Int, VolumeName)] {
        let names = files.flatMap { $0 ?? [] }.compactMap { UnconvertedFileName($0) }
        // Beside frozen shards, an empty file is the result of converting a volume without files.
        let encoded = Set(names.filter { $0.kind.shard != nil }.map(\.volume))
            .subtracting(names.filter { $0.kind.freeze != nil }.map(\.volume))
        return found.filter { number, name in
            guard encoded.contains(name) else { return true }
            let paths = configuration.paths(number, name)
            let disk = configuration.disk
            guard let length = try? disk.open(paths.data, .read).length(),
                length <= SuperBlock.length, let bytes = try? disk.readFile(paths.data)
            else { return true }
            // If a vacuum has emptied the file, the shards would bring its deleted files back.
            if bytes.count == SuperBlock.length,
                let block = try? SuperBlock(bytes, volume: name.id),
                block.revision > 0
            {
                return true
            }
            logger.notice("removing \(paths.data), which is empty and would hide its shards")
            for path in [paths.data] + paths.derived { try? disk.remove(path) }
            return false
        }
    }
}
