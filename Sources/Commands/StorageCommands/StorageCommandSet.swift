package import Flags

/// The commands of this module, for the command table to arrange.
///
/// Their own code runs for every file or request, so release builds optimize them.
package enum StorageCommandSet {
    /// The commands for the directories of a volume server.
    package static let offline = [IndexCommand.command, FixCommand.command, CompactCommand.command]

    package static let export = ExportCommand.command

    package static let benchmark = BenchmarkCommand.command
}
