import LMDB
import Model
import Platform

extension VolumePaths {
    /// Moves an index that `weed compact` left in the data directory into the index directory.
    ///
    /// If `weed compact` runs without `-dir.idx`, it writes the new index next to the data file,
    /// and the old indexes stay in the index directory. It syncs the new index before it replaces
    /// the data file. So if the new index is complete and covers the whole data file, the old
    /// indexes are known to be stale.
    func adoptIndexBesideData(on disk: any Disk) throws(NeedleError) {
        guard indexDirectory != directory else { return }
        let beside = VolumePaths(directory: directory, indexDirectory: directory, name: name)
        let found = beside.indexGenerations()
        let stale = indexGenerations()
        guard !found.isEmpty else { return }
        let file = try Needles.disk { () throws(DiskError) in try disk.open(self.data, .read) }
        let data = try DataFile.open(file, of: name, bases: nil)
        let length = try Needles.disk { () throws(DiskError) in try data.file.length() }
        func current(_ path: String) -> (NeedleIndex, Checkpoint)? {
            guard let index = try? NeedleIndex(volume: name.id, path: path, readOnly: true),
                let checkpoint = try? index.checkpoint(),
                checkpoint.revision == data.superBlock.revision
            else { return nil }
            return (index, checkpoint)
        }
        guard data.superBlock.revision > 0, !stale.contains(where: { current(index($0)) != nil })
        else { return }
        for number in found {
            guard let (source, checkpoint) = current(beside.index(number)), checkpoint.isComplete,
                checkpoint.watermark == length,
                try checkpoint.fingerprint
                    == Volume.fingerprint(data, record: checkpoint.lastRecord)
            else { continue }
            let target = index(max(number, stale.first ?? 0) + 1)
            let incoming = target + VolumePaths.incomingSuffix
            try Needles.disk { () throws(DiskError) in
                for path in derived where !beside.derived.contains(path) { try disk.remove(path) }
                try disk.syncDirectory(indexDirectory)
                try PosixDisk().remove(incoming)
            }
            do throws(LMDBError) {
                try source.environment.copy(to: incoming)
            } catch {
                throw .index(name.id, error.description)
            }
            try Needles.disk { () throws(DiskError) in
                try PosixDisk().rename(incoming, to: target)
                try PosixDisk().syncDirectory(indexDirectory)
            }
            for number in found { beside.removeIndex(number) }
            return
        }
    }
}
