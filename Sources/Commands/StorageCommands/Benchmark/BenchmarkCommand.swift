import AdminClient
import ClusterClient
import ClusterCommands
import CommandSupport
import Flags
import Glibc
import HTTPClient
import Model
import Sockets

/// `weed benchmark`: measures writes and random reads, and verifies every byte that it reads.
struct BenchmarkCommand: Previewable {
    static let command = Command(
        "benchmark", "Benchmark writes and random reads, verifying every byte.",
        details: """
            weed benchmark -n=100000 -c=16 -size=1024

            A write is an assign on the master plus an upload to a volume server. File contents \
            are derived from the file id and -seed, so a later run can verify an earlier one: save \
            the ids with -list and read them with -write=false.
            """, DryRun.option(BenchmarkCommand.init))

    let master: MasterList
    let count: Int
    let concurrency: Int
    let size: Int
    let writes: Bool
    let reads: Bool
    let deletePercent: Int
    let collection: String
    let replication: String
    let forcesSync: Bool
    let list: String
    let seed: UInt64
    let threads: Int?
    let output: OutputFormat

    init(_ flags: FlagReader) {
        master = MasterList(flags)
        count = flags.value(
            "n", default: 1_048_576, "Number of files to write, and number of reads.")
        concurrency = flags.value(
            "c", default: 16, "Number of concurrent connections, each with one request in flight.")
        size = flags.value("size", default: 1024, "File size in bytes.")
        writes = flags.isOn("write", default: true, "Write files.")
        reads = flags.isOn("read", default: true, "Read files.")
        deletePercent = flags.value(
            "deletePercent", default: 0,
            "Percentage of files to delete at the end, verifying that they are gone.")
        collection = flags.value("collection", default: "benchmark", "The collection to write to.")
        replication = flags.value(
            "replication", default: "",
            "Replication setting, such as 001. Default: the collection's rule, else -defaultReplication."
        )
        forcesSync = flags.isOn("fsync", "Request an fsync before each write is acknowledged.")
        list = flags.path(
            "list", default: "",
            """
            File with one file id per line. Read if -write=false; afterwards it lists the files \
            that still exist.
            """)
        seed = flags.value(
            "seed", default: 1, "Seed for file contents and read order.")
        threads = flags.optional("threads", "Client threads. Default: one per CPU core.")
        output = OutputFormat(flags)
    }

    /// The maximum number of concurrent connections.
    static let concurrencyLimit = 4096
    /// The maximum file size in bytes, since each file is verified in memory.
    static let sizeLimit = 256 << 20
    /// The maximum number of files in a run, since their ids are kept in memory.
    static let countLimit = 100_000_000

    func check() throws {
        try check(count, "n", 1...BenchmarkCommand.countLimit)
        try check(concurrency, "c", 1...BenchmarkCommand.concurrencyLimit)
        try check(size, "size", 1...BenchmarkCommand.sizeLimit)
        try check(deletePercent, "deletePercent", 0...100)
        try check(threads ?? 1, "threads", 1...Processors.threadLimit)
        try OutputPath.check(list, flag: "list")
        guard writes || !list.isEmpty else {
            throw UsageError("-write=false requires the ids to read: -list=<file>")
        }
        guard writes || reads || deletePercent > 0 else {
            throw UsageError("nothing to do: both -write and -read are false")
        }
    }

    private func check(_ value: Int, _ name: String, _ range: ClosedRange<Int>) throws {
        guard range.contains(value) else {
            throw UsageError(
                "-\(name)=\(value) must be from \(range.lowerBound) to \(range.upperBound)")
        }
    }

    func preview(_ preview: Preview) throws {
        if writes {
            let options = UploadOptions(collection: collection, replication: replication)
            try AdminSession.running(master) { try await $0.checkRoom(for: options) }
            preview.add("collection \(collection)") {
                "would get \(Quantity.count(count, "file")) of \(size) bytes"
            }
        }
        let files = writes ? count : try FileList.read(list).count
        let deletes = files * deletePercent / 100
        if deletes > 0 { preview.add("\(deletes) of \(files) files") { "would be deleted" } }
        if !list.isEmpty, writes || deletes > 0 {
            preview.addFile(list, content: Quantity.count(files - deletes, "file id"))
        }
    }

    func run() throws {
        Version.warnIfUnoptimized()
        OpenFiles.raiseLimit()
        let masters = try ClusterClient.ordered(master)
        var plan = BenchmarkPlan(
            master: masters[0], size: size, collection: collection,
            replication: replication, forcesSync: forcesSync, seed: seed)
        if masters.count > 1 { plan.choice = MasterFailover(masters) }
        let loops = Loops(count: min(concurrency, threads ?? Processors.threads))
        var limits = HTTPClient.Limits()
        limits.connections = concurrency
        limits.connect = .seconds(5)
        limits.collected = UInt64(size) + (1 << 20)
        let http = HTTPClient(loops: loops, limits: limits)
        defer { http.shutdown() }
        let runner = BenchmarkRunner(
            plan: plan, http: http, loops: loops, concurrency: concurrency)
        try runner.checkMaster()
        try print(phases(runner))
    }

    private func phases(_ runner: BenchmarkRunner) throws -> [PhaseResult] {
        var results: [PhaseResult] = []
        var files: [WrittenFile]
        if writes {
            let written = try runner.run(.write, total: count, files: [], list: list)
            results.append(written)
            files = written.files
        } else {
            files = try FileList.read(list)
        }
        guard !files.isEmpty else { return results }
        if reads {
            results.append(try runner.run(.read, total: count, files: files))
        }
        let deletes = files.count * deletePercent / 100
        if deletes > 0 {
            results.append(
                try runner.run(.delete, total: deletes, files: Array(files.prefix(deletes))))
        }
        if !list.isEmpty, writes || deletes > 0 {
            try FileList.write(Array(files.dropFirst(deletes)), to: list)
        }
        return results
    }

    private func print(_ results: [PhaseResult]) throws {
        let report = BenchmarkReport(results: results, concurrency: concurrency, size: size)
        switch output {
        case .text: Terminal.out(report.text)
        case .json: Terminal.out(report.json)
        }
        let failed = results.reduce(0) { $0 + $1.failed }
        guard failed == 0 else {
            throw CommandFailure("\(failed) requests failed or returned wrong data; see above")
        }
    }
}
