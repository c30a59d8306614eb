import Model
import Platform
import Locks

/// A second set of files with the same volume id, which the store reports but does not serve.
struct DuplicateCopy: Sendable, Equatable {
    let directory: Int
    let name: VolumeName
}

extension VolumeStore {
    /// One problem for each directory that has duplicate volumes.
    var duplicateProblems: [DirectoryProblem] {
        let copies = table.state.withLock { Array($0.duplicates.values.joined()) }
        var problems: [String: String] = [:]
        for (number, copies) in Dictionary(grouping: copies, by: \.directory) {
            let files = copies.sorted { $0.name.id < $1.name.id }.map { "\($0.name).dat" }
            problems[configuration.directories[number].path] =
                DirectoryProblem.duplicates(
                    files: files.listed(UnservedVolume.maximumListedVolumes))
        }
        return [DirectoryProblem](.duplicates, problems)
    }

    /// Stops reporting a directory's duplicates whose data files have been removed.
    ///
    /// Blocks.
    package func forgetRemovedDuplicates(in directory: Int) {
        let gone = table.state.withLock { Array($0.duplicates.values.joined()) }.filter {
            $0.directory == directory
                && !configuration.disk.exists(configuration.paths(directory, $0.name).data)
        }
        guard !gone.isEmpty else { return }
        table.state.withLock { state in
            for copy in gone {
                let rest = state.duplicates[copy.name.id]?.filter { $0 != copy } ?? []
                state.duplicates[copy.name.id] = rest.isEmpty ? nil : rest
            }
        }
        changed()
    }
}
