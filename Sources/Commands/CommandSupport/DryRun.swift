import ClusterClient
package import Flags
import Log
package import Model
import Platform
import ReplicaControl
import Locks

/// A command that changes data, and can report the changes without making them.
package protocol Previewable: Runnable {
    /// Whether the given flags make the command change anything; if not, a dry run just runs it.
    var changesData: Bool { get }
    /// Whether the command's purpose is to copy data, so that skipping it is the greater risk.
    var makesCopies: Bool { get }
    /// Adds what `run()` would do to `preview`; this method may only read.
    func preview(_ preview: Preview) throws
}

extension Previewable {
    package var changesData: Bool { true }
    package var makesCopies: Bool { false }
}

/// Runs the preview of a command, whose own `run()` is then never called.
package struct DryRun: Runnable {
    private let task: any Previewable
    private let format: OutputFormat
    private let source: FlagSetting.Source

    /// Reads `-dryRun`.
    package static func isRequested(_ flags: FlagReader) -> Bool {
        flags.accept("dry-run", for: "dryRun")
        return flags.isOn("dryRun", "Show what would be done, and change nothing.")
    }

    /// Adds `-dryRun` to the command that `make` reads.
    ///
    /// Only the command line starts a preview. A variable or file may be meant for `weed undelete`,
    /// and must not turn a scheduled command into one that succeeds without doing its work.
    package static func option(
        _ make: @escaping @Sendable (FlagReader) -> any Previewable
    ) -> @Sendable (FlagReader) -> any Runnable {
        { flags in
            let isDryRun = isRequested(flags)
            let task = make(flags)
            guard isDryRun, task.changesData else { return task }
            let settings = flags.settings()
            let source = settings.first { $0.name == "dryRun" }?.source ?? .commandLine
            if source != .commandLine, task.makesCopies {
                flags.warn("\(source) is ignored here; pass -dryRun for a preview")
                return task
            }
            let isJSON = settings.contains { $0.name == "o" && $0.value == "json" }
            return DryRun(task: task, format: isJSON ? .json : .text, source: source)
        }
    }

    package func check() throws {
        guard source == .commandLine else {
            throw UsageError(
                "pass -dryRun on the command line for a preview, or -dryRun=false to make the change"
            )
        }
        try task.check()
    }

    package func run() throws {
        let preview = Preview(format)
        let result = Result { try task.preview(preview) }
        let (count, failures) = preview.finish()
        let isIdle = count == 0 && (try? result.get()) != nil
        Terminal.error("weed: dry run: nothing \(isIdle ? "would be" : "was") changed")
        do {
            try result.get()
        } catch {
            throw CommandFailure(thrown: error)
        }
        guard failures == 0 else { throw CommandFailure("\(failures) of \(count) would fail") }
    }
}

/// Prints the steps of a dry run as they are found, as lines or as a JSON array.
package final class Preview: Sendable {
    private let format: OutputFormat
    private let counts = Mutex((all: 0, failed: 0, isWhole: false))

    fileprivate init(_ format: OutputFormat) { self.format = format }

    /// Adds the action that `body` describes; an error is the reason why the action would fail.
    package func add(_ subject: String, volume: VolumeID? = nil, _ body: () throws -> String) {
        let text: String
        let isFailure: Bool
        switch Result(catching: body) {
        case .success(let action):
            text = action
            isFailure = false
        case .failure(let error):
            text = "\(error)"
            isFailure = true
        }
        let isFirst = counts.withLock { counts in
            counts.all += 1
            if isFailure { counts.failed += 1 }
            return counts.all == 1
        }
        guard format == .json else {
            let line = Terminal.line("\(subject): \(text)")
            return isFailure ? Terminal.error("weed: \(line)", .error) : Terminal.out(line)
        }
        var json = JSONWriter()
        json.object { json in
            json.field("dryRun", true)
            json.field("subject", PathText.shown(subject))
            if let volume { json.field("volume", volume) }
            json.field(isFailure ? "error" : "action", PathText.shown(text))
        }
        Terminal.out((isFirst ? "[" : ",") + json.text)
    }

    package func add(volume id: VolumeID, _ body: () throws -> String) {
        add("volume \(id)", volume: id, body)
    }

    /// Like `add`, for a step that has to ask the cluster; `body` returns `nil` if there is none.
    package func ask(_ subject: String, volume: VolumeID? = nil, _ body: () async throws -> String?)
        async
    {
        do {
            if let action = try await body() { add(subject, volume: volume) { action } }
        } catch {
            add(subject, volume: volume) { throw error }
        }
    }

    package func ask(volume id: VolumeID, _ body: () async throws -> String?) async {
        await ask("volume \(id)", volume: id, body)
    }

    /// Prints the whole preview of a command whose dry run has the form of its real output.
    package func show(_ output: String) {
        counts.withLock { $0 = (all: 1, failed: 0, isWhole: true) }
        Terminal.out(output)
    }

    /// Adds the creation or replacement of a local file.
    package func addFile(_ path: String, content: String) {
        add(path) {
            try OutputPath.checkWritable(file: path)
            return "would be \(PosixDisk().exists(path) ? "replaced" : "created") with \(content)"
        }
    }

    fileprivate func finish() -> (all: Int, failed: Int) {
        let counts = counts.withLock { $0 }
        if format == .json, !counts.isWhole { Terminal.out(counts.all == 0 ? "[]" : "]") }
        return (counts.all, counts.failed)
    }
}
