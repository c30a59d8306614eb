import AdminClient
import Backup
import ClusterClient
import CommandSupport
import Dispatch
import FoundationEssentials
import Model
import Platform

/// Tells the leader how a run of `weed backup` has ended.
struct BackupReporter: Sendable {
    /// The most Unicode scalars of an error that are sent.
    private static let errorLimit = 400
    /// How long the report may delay the end of an interrupted run.
    private static let interruptSeconds = 3

    private let masters: MasterList
    /// The request parameters that identify the backup's schedule.
    private let name: [(String, String)]
    /// A random id, by which the leader counts a repeated report only once.
    private let run = String(UInt64.random(in: .min ... .max), radix: 16)
    private let began = ContinuousClock.now

    init(_ masters: MasterList, directory: String, scope: VolumeScope) {
        self.masters = masters
        name = BackupReporter.name(directory: directory, scope: scope)
    }

    /// Returns the parameters by which the leader knows a schedule.
    static func name(directory: String, scope: VolumeScope) -> [(String, String)] {
        // Symbolic links are not resolved, so that a run has the same name even while its disk is
        // missing.
        let base = directory.hasPrefix("/") ? "" : FileManager.default.currentDirectoryPath
        let parts = PathText.components("\(base)/\(directory)").filter { $0 != "." }
        var name = [("directory", PathText.shown("/" + parts.joined(separator: "/")))]
        if !scope.ids.isEmpty { name.append(("volumes", scope.ids.ranges.filter { $0 != " " })) }
        if let collection = scope.collection { name.append(("collection", collection)) }
        return name
    }

    /// Reports the run, which was complete if `error` is `nil`.
    ///
    /// A failure of the report is only a warning, because the backup itself is not affected.
    func report(error: String?, maxVolumeID: VolumeID? = nil) {
        let reason = String(
            String.UnicodeScalarView((error ?? "").unicodeScalars.prefix(Self.errorLimit)))
        let seconds = (ContinuousClock.now - began).components.seconds
        let newest = maxVolumeID.map { [("maxVolumeId", "\($0)")] } ?? []
        let parameters =
            name + [
                ("run", run), ("host", AdminSession.hostName), ("seconds", "\(seconds)"),
                ("error", reason),
            ] + newest
        do {
            try AdminSession.with(masters) { cluster async throws(CommandFailure) in
                _ = try await cluster.postToLeader("/vol/backup", parameters)
            }
        } catch let failure {
            // A run that could not reach the cluster has already said so.
            guard failure.description != error else { return }
            Terminal.error(Terminal.line("weed: the leader was not told of this run: \(failure)"))
        }
    }

    /// Reports that a signal has ended the run, without waiting long for the leader.
    func reportInterruption() {
        let done = DispatchSemaphore(value: 0)
        DispatchQueue.global().async {
            report(error: "it was interrupted")
            done.signal()
        }
        _ = done.wait(timeout: .now() + .seconds(Self.interruptSeconds))
    }
}
