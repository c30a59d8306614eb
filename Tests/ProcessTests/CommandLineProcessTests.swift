import Foundation
import TestSupport
import Testing

/// The built program as people run it.
@Suite("Command line: the process", .serialized)
struct CommandLineProcessTests {
    private static func directory() throws -> URL {
        let url = FileManager.default.temporaryDirectory
            .appending(path: "weed-process-\(UInt64.random(in: 0 ... .max))")
        try FileManager.default.createDirectory(at: url, withIntermediateDirectories: true)
        return url
    }

    @Test("version prints and succeeds")
    func version() throws {
        let run = try Child(["version"])
        #expect(run.wait() == 0)
        #expect(run.output.hasPrefix("version "))
    }

    @Test("only a debug build says that it is unoptimized: in version, at the start, in benchmark")
    func debugNotice() throws {
        func hasNotice(_ text: String) -> Bool {
            text.contains("unoptimized") && text.contains("tools/build")
        }
        let version = try Child(["version"])
        #expect(version.wait() == 0)
        let isDebug = hasNotice(version.output)
        // WEED_BINARY may name a binary of the other configuration.
        if URL(filePath: Repository.weed).resolvingSymlinksInPath().path == Repository.builtWeed {
            #if DEBUG
                #expect(isDebug)
            #else
                #expect(!isDebug)
            #endif
        }
        let json = try Child(["version", "-o=json"])
        #expect(json.wait() == 0 && hasNotice(json.output) == isDebug)

        let directory = try Self.directory()
        defer { try? FileManager.default.removeItem(at: directory) }
        let server = try Child.server(directory)
        #expect(hasNotice(server.errors) == isDebug)
        let master = try #require(server.address("master")).replacing("http://", with: "")
        let benchmark = try Child(["benchmark", "-master=\(master)", "-n=5", "-c=1", "-o=json"])
        #expect(benchmark.wait() == 0, "\(benchmark.errors)")
        #expect(hasNotice(benchmark.errors) == isDebug && hasNotice(benchmark.output) == isDebug)
    }

    // the parser takes it for several of one letter, -h among them
    @Test("a misspelled flag with an h in it is no call for help")
    func misspelledWithH() throws {
        let run = try Child(["server", "-whitelst", "10.0.0.0/8"])
        #expect(run.wait() == 2)
        #expect(run.errors.hasPrefix("weed: unknown flag -whitelst; did you mean -whiteList?\n"))
    }

    @Test("a misspelled flag: a hint on standard error, exit 2")
    func misspelled() throws {
        let run = try Child(["server", "-volume.prot=1"])
        #expect(run.wait() == 2)
        #expect(run.output == "")
        #expect(
            run.errors
                == "weed: unknown flag -volume.prot; did you mean -volume.port?\n"
                + "usage: weed server [flags]      (`weed help server` lists them)\n")
    }

    @Test("a port of its own answers Prometheus; one that is taken stops the start")
    func metrics() throws {
        let directory = try Self.directory()
        defer { try? FileManager.default.removeItem(at: directory) }
        // below the ports that the system gives out by itself
        let port = Int.random(in: 21_000...31_000)
        let server = try Child(Child.serverArguments(directory) + ["-metricsPort=\(port)"])
        try server.waitUntil("the server is ready") { $0.contains("try it:") }
        let metrics = try Child.curl(["127.0.0.1:\(port)/metrics"])
        for name in [
            "SeaweedFS_build_info{", "process_cpu_seconds_total ", "process_open_fds ",
            "process_resident_memory_bytes ", "process_start_time_seconds ",
            "SeaweedFS_master_is_leader 1", "weed_files_have_all_copies 1",
            "SeaweedFS_volumeServer_start_time_seconds ", "weed_sync_seconds_count ",
            "SeaweedFS_volumeServer_disk_error_status{", "weed_raft_commit_seconds_count ",
        ] { #expect(metrics.contains("\n" + name), "\(metrics)") }
        let other = try Child([
            "master", "-mdir=\(directory.path)/other", "-ip=127.0.0.1", "-port=0",
            "-metricsPort=\(port)",
        ])
        #expect(other.wait() == 78)
        #expect(other.errors.contains("choose another with -metricsPort"))
        server.signal(SIGTERM)
        #expect(server.wait() == 0)
    }

    @Test(
        "a server starts, tells its addresses, takes a file, stops gracefully, has the file again")
    func serve() throws {
        let directory = try Self.directory()
        defer { try? FileManager.default.removeItem(at: directory) }
        let first = try Child.server(directory)
        let master = try #require(first.address("master"))
        let volume = try #require(first.address("volume server"))
        let content = "hello, \(UInt64.random(in: 0 ... .max))"
        let response = try Child.curl(["-F", "file=\(content);filename=a.txt", "\(master)/submit"])
        let fid = try #require(
            response.split(separator: "\"").first { $0.contains(",") && $0 != "," })
        #expect(try Child.curl(["\(volume)/\(fid)"]) == content)
        first.signal(SIGTERM)
        #expect(first.wait() == 0)
        #expect(first.errors.contains("weed: stopped; all acknowledged writes are on disk"))

        let second = try Child.server(directory)
        let again = try #require(second.address("volume server"))
        #expect(try Child.curl(["\(again)/\(fid)"]) == content)
        second.signal(SIGINT)
        #expect(second.wait() == 0)
    }

    @Test("a directory in use is refused with the pid, exit 78")
    func inUse() throws {
        let directory = try Self.directory()
        defer { try? FileManager.default.removeItem(at: directory) }
        let first = try Child.server(directory)
        let second = try Child(Child.serverArguments(directory))
        #expect(second.wait() == 78)
        #expect(second.errors.contains("in use by pid \(first.pid)"))
        first.signal(SIGTERM)
        #expect(first.wait() == 0)
    }

    @Test("a port in use is named, exit 78")
    func portInUse() throws {
        let directories = [try Self.directory(), try Self.directory()]
        defer { for each in directories { try? FileManager.default.removeItem(at: each) } }
        let first = try Child.server(directories[0])
        let port = try #require(first.address("master")?.split(separator: ":").last)
        let second = try Child(
            Child.serverArguments(directories[1]) + ["-master.port=\(port)"])
        #expect(second.wait() == 78)
        #expect(
            second.errors.contains(
                "weed: cannot listen on 127.0.0.1:\(port): Address already in use; stop the "
                    + "process using the port, or choose another with -master.port"))
        first.signal(SIGTERM)
        #expect(first.wait() == 0)
    }

    @Test("a second signal ends a server that waits for a request")
    func secondSignal() throws {
        let directory = try Self.directory()
        defer { try? FileManager.default.removeItem(at: directory) }
        let server = try Child.server(directory)
        let master = try #require(server.address("master"))
        let volume = try #require(server.address("volume server"))
        let assigned = try Child.curl(["\(master)/dir/assign"])
        let fid = try #require(
            assigned.split(separator: "\"").first { $0.contains(",") && $0 != "," })
        // An upload that never ends: the body comes from a pipe nobody writes to.
        let upload = try Child(
            ["-sS", "-T", "-", "\(volume)/\(fid)"], program: "/usr/bin/curl", holdsInput: true)
        defer { upload.signal(SIGKILL) }
        upload.feed("some bytes")
        try server.waitUntil("the upload is under way") { _ in
            try Child.curl(["-s", "\(volume)/healthz", "-o", "/dev/null", "-w", "%{http_code}"])
                == "200"
        }
        server.signal(SIGTERM)
        try server.waitUntil("the stop began") { $0.contains("for requests in progress") }
        server.signal(SIGTERM)
        #expect(server.wait() == 128 + SIGTERM)
        #expect(server.errors.contains("weed: second signal: exiting immediately"))
    }
}
