import Erasure
import Model
import Needles
package import Platform

/// A data directory that may contain SeaweedFS's shards.
package struct UnconvertedDirectory: Sendable {
    /// The position of the directory on its server.
    let number: Int
    let path: String
    let indexPath: String?
    let diskType: String
    let disk: any Disk

    package init(
        number: Int, path: String, indexPath: String? = nil, diskType: String = "", disk: any Disk
    ) {
        self.number = number
        self.path = path
        self.indexPath = indexPath
        self.diskType = diskType
        self.disk = disk
    }
}

/// A local file of a volume that SeaweedFS has erasure-coded.
///
/// The file is opened for each access, so the number of shards does not affect that of descriptors.
struct UnconvertedFile: Sendable {
    let directory: UnconvertedDirectory
    /// The data directory or its index directory.
    let folder: String
    var name: UnconvertedFileName
    /// The length when the server started.
    var size: UInt64 = 0

    var kind: UnconvertedFileName.Kind { name.kind }
    var disk: any Disk { directory.disk }
    var path: String { "\(folder)/\(name)" }
    var isIndex: Bool { kind == .index || kind == .frozenIndex }
    var isSettings: Bool { kind == .settings || kind == .frozenSettings }

    /// Returns the volume's file of another kind in the same folder.
    func sibling(_ kind: UnconvertedFileName.Kind) -> UnconvertedFile {
        UnconvertedFile(
            directory: directory, folder: folder, name: UnconvertedFileName(name.volume, kind))
    }

    /// Opens the file for reading; an index is found even if it has been frozen meanwhile.
    func open() throws(DiskError) -> any DiskFile {
        do {
            return try disk.open(path, .read)
        } catch {
            guard error.isNotFound, kind == .index else { throw error }
            return try sibling(.frozenIndex).open()
        }
    }

    /// Durably removes the file, unless it has the settings of a plain volume beside it.
    func remove() throws(DiskError) {
        if kind == .settings, disk.exists("\(folder)/\(name.volume).dat") { return }
        try disk.remove(path)
        try disk.syncDirectory(folder)
    }

    /// Returns the keys that a journal lists, or that an index marks as deleted.
    func deletedKeys() throws(DiskError) -> [NeedleKey] {
        guard isIndex else {
            return UnconvertedJournal.keys(in: try disk.readFile(path, limit: Int(Int32.max)))
        }
        let file = try open()
        let index = try UnconvertedIndex(file)
        var keys: [NeedleKey] = []
        for first in stride(from: 0, to: index.rowCount, by: UnconvertedIndex.pageRows) {
            let page = try index.page(at: first, of: file)
            keys += UnconvertedIndex.rows(in: page, rowBytes: index.rowBytes)
                .filter { $0.size == -1 }.map(\.key)
        }
        return keys
    }
}
