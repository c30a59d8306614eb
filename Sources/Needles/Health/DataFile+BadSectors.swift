import Platform

extension DataFile {
    /// The replica's own file, which lacks the base if the replica is thin.
    var localFile: any DiskFile { thin?.local ?? file }

    /// Returns the same data file, read through another handle of ``localFile``.
    func view(through local: any DiskFile) -> DataFile {
        guard let thin else { return DataFile(volume: volume, file: local, superBlock: superBlock) }
        return DataFile(thin.table.header, local: local, base: thin.base)
    }

    /// Returns whether a record of ``localFile`` cannot be read, although other parts of that can.
    func isInBadSector(_ record: KeyedEntry) -> Bool {
        do {
            _ = try read(record.key, record.entry)
            return false
        } catch {
            guard case .io = error, !error.isBaseUnreachable else { return false }
            return ReadProbe.isReadable(localFile)
        }
    }

    /// Runs `read`, and repeats it after an I/O error on a view in which bad sectors look like
    /// damaged records.
    ///
    /// The error is thrown if the whole disk fails. Otherwise a peer would give up its intact
    /// version of a file that only seems damaged here.
    func skippingBadSectors<R>(_ read: (DataFile) throws(NeedleError) -> R) throws(NeedleError) -> R
    {
        do {
            return try read(self)
        } catch {
            guard case .io = error, !error.isBaseUnreachable, ReadProbe.isReadable(localFile),
                let end = try? localFile.length()
            else { throw error }
            let filled = UncachedFile(localFile, end: end, pacer: Pacer(nil)) { false }
            let result = try read(view(through: filled))
            guard ReadProbe.isReadable(localFile) else { throw error }
            return result
        }
    }
}
