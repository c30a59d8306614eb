import AdminClient
import ClusterClient
package import Model
import Platform

/// The copy of the cluster's rules in a backup directory.
///
/// Volume servers cannot rebuild rules, so a backup of a cluster that has lost its masters must not
/// destroy this copy.
package struct SavedRules {
    private let directory: BackupDirectory

    package init(in directory: BackupDirectory) { self.directory = directory }

    package var path: String { directory.path + "/rules.json" }

    /// Returns the saved rules, of which there are none without the file.
    package func read() throws -> [CollectionRule] {
        directory.disk.exists(path) ? try RuleFile.read(path, on: directory.disk) : []
    }

    /// Saves the cluster's rules, and keeps the earlier file if it has any that are gone.
    func save(_ rules: [CollectionRule], generation: Int, _ commands: SuggestedCommands) throws {
        let disk = directory.disk
        let saved = try? read()
        guard saved != rules else { return }
        guard !rules.isEmpty else {
            return directory.console.notice(
                "the cluster has no rules, so \(path) stays as it is: restore them with "
                    + "\(commands.weed("collection set -from=\(path.shellWord)")), or delete that file"
            )
        }
        let kept = "\(directory.path)/rules-before-\(generation).json"
        let names = Set(rules.map(\.name))
        if saved?.allSatisfy({ names.contains($0.name) }) != true, !disk.exists(kept) {
            try disk.rename(path, to: kept)
            directory.console.notice(
                "the cluster lacks rules of the last backup, which are kept in \(kept)")
        }
        try disk.replaceFile(path, in: directory.path, with: RuleFile.content(rules))
    }
}
