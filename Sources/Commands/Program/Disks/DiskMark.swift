import ClusterClient
import CommandSupport
import Model
import Platform

/// The file that marks a directory as a disk server's, whose replicas no server may take for duplicates.
enum DiskMark {
    private static let name = "each-disk"

    static func set(in directory: String) throws(DiskError) {
        let disk = PosixDisk()
        guard !disk.exists("\(directory)/\(name)"), !disk.isReadOnly(at: directory) else { return }
        // The mark is empty, so that it fits on a full disk.
        try disk.replaceFile("\(directory)/\(name)", in: directory, with: [])
    }

    /// Removes the marks from the directories of one server, unless two have replicas of one volume.
    static func release(_ directories: [String]) throws(CommandFailure) {
        let disk = PosixDisk()
        let marked = directories.filter { disk.exists("\($0)/\(name)") }
        guard marked.count > 1 else { return }
        var holders: [String: String] = [:]
        for directory in marked {
            for file in (try? disk.list(directory)) ?? [] where file.hasSuffix(".dat") {
                guard let other = holders.updateValue(directory, forKey: file) else { continue }
                throw .state(
                    "\(other) and \(directory) each have a replica of \(file), and one volume server "
                        + "cannot serve both: start `weed server` with -eachDisk again. To do without "
                        + "it, first decode all volumes and run `weed volume replication 000 -all`")
            }
        }
        for directory in marked { try? disk.remove("\(directory)/\(name)") }
    }
}
