import Access
import CommandSupport
import Model
import Testing
import Volume

@testable import Program

@Suite("Command line: weed server")
struct CommandLineServerTests {
    private func configuration(_ flags: String...) throws -> ServerConfiguration {
        try ServerConfiguration(Line.read(ServerCommand.self, ["server"] + flags))
    }

    @Test("the defaults are those of SeaweedFS, but durable")
    func defaults() throws {
        let server = try configuration("-dir=/data")
        #expect(server.volume.directories == [.init(path: "/data", maxVolumes: -1, diskType: "")])
        #expect(server.master.directory == "/data")
        #expect(server.master.ports == (9333, 19333))
        #expect(server.volume.ports == VolumePorts(http: 8080, grpc: 18080, readOnly: 0))
        #expect(server.master.volumeSizeLimit == 30720 << 20)
        #expect(server.volume.fileSizeLimit == 256 << 20)
        #expect(server.master.garbageThreshold == 0.3)
        #expect(server.master.defaultReplication == nil)
        #expect(server.volume.readMode == .proxy)
        #expect(server.volume.sync == .always)
        #expect(server.process.idleSeconds == 30)
        #expect(!server.process.access.control.policy.hasWhiteList)
        #expect(!server.process.access.control.policy.isInsecure)
        #expect(!server.volume.directoriesAreDefault)
        #expect(server.process.bind == "0.0.0.0")
        #expect(server.process.threads == Processors.threads)
    }

    @Test("every flag arrives where it belongs")
    func flags() throws {
        let server = try configuration(
            "-dir=/a,/b", "-ip=10.1.2.3", "-ip.bind=0.0.0.0", "-master.port=1", "-master.dir=/m",
            "-master.volumeSizeLimitMB=64", "-master.defaultReplication=001",
            "-master.garbageThreshold=0.5", "-master.peers=none", "-volume.port=2",
            "-volume.port.public=3", "-volume.max=5,0", "-volume.publicUrl=example.org:80",
            "-volume.readMode=redirect", "-volume.fileSizeLimitMB=7", "-dataCenter=dc", "-rack=r",
            "-whiteList=10.0.0.0/8, ::1", "-idleTimeout=5", "-sync=interval:20", "-threads=3",
            "-disableHttp", "-insecure", "-volume.disk=ssd", "-volume.compactionMBps=10")
        #expect(
            server.volume.directories == [
                .init(path: "/a", maxVolumes: 5, diskType: "ssd"),
                .init(path: "/b", maxVolumes: 0, diskType: "ssd"),
            ])
        #expect(server.process.address == .init(host: "10.1.2.3", reason: "from the ip setting"))
        #expect(server.process.bind == "0.0.0.0")
        #expect(server.master.directory == "/m")
        #expect(server.master.ports == (1, 10_001))
        #expect(server.volume.ports == VolumePorts(http: 2, grpc: 10_002, readOnly: 3))
        #expect(server.master.volumeSizeLimit == 64 << 20)
        #expect(server.master.defaultReplication?.description == "001")
        #expect(server.master.garbageThreshold == 0.5)
        #expect(server.volume.publicURL == "example.org:80")
        #expect(server.volume.readMode == .redirect)
        #expect(server.volume.fileSizeLimit == 7 << 20)
        #expect((server.volume.dataCenter, server.volume.rack) == ("dc", "r"))
        let policy = server.process.access.control.policy
        #expect(["10.1.2.3", "::1"].allSatisfy { policy.admits(Caller($0)) })
        #expect(server.process.idleSeconds == 5)
        #expect(server.volume.sync == .interval(milliseconds: 20))
        #expect(server.process.threads == 3)
        #expect(server.master.isHTTPDisabled)
        #expect(policy.isInsecure && !policy.admits(Caller("192.0.2.1")))
        #expect(server.volume.compactionBytesPerSecond == 10 << 20)
    }

    @Test(
        "a bad value is answered with what would be a good one",
        arguments: [
            ("-master.port=70000", "-master.port=70000 is not a port, 0 to 65535"),
            ("-volume.port=-1", "-volume.port=-1 is not a port, 0 to 65535"),
            (
                "-volume.port=9333",
                "-master.port and -volume.port use the same port: 9333"
            ),
            (
                "-volume.max=1,2",
                "-volume.max has 2 values for 1 directories: give one value, or one per directory"
            ),
            ("-volume.max=x", "-volume.max: \"x\" is not a number of volumes, 0 or more"),
            ("-dir=a,a", "-dir lists a directory twice: a,a"),
            ("-dir=,", "-dir lists 0 directories; expected 1 to 64"),
            (
                "-master.garbageThreshold=30",
                "-master.garbageThreshold=30.0 must be from 0 to 1"
            ),
            (
                "-master.defaultReplication=abc",
                "-master.defaultReplication: unexpected replication type: abc; expected three digits, such as 001"
            ),
            (
                "-master.peers=a:1,b",
                "-master.peers: \"b\" is not host:port; expected a comma-separated list, or none"
            ),
            ("-threads=0", "-threads=0 must be from 1 to 256"),
            ("-ip=http://x", "-ip=http://x is not a host name or IP address: write -ip=x"),
            (
                "-sync=sometimes",
                "The value 'sometimes' is invalid for '-sync <sync>'. Please provide one of "
                    + "'always', 'interval:<ms>' or 'none'."
            ),
            ("-filer", "-filer is not supported: this server has no filer"),
        ])
    func badValues(flag: String, expected: String) {
        #expect(Line.message(["server", "-ip=127.0.0.1", flag]) == expected)
    }

    @Test("sync modes", arguments: ["always", "none", "interval:1", "interval:3600000"])
    func syncModes(text: String) {
        #expect(SyncChoice(argument: text)?.description == text)
    }

    @Test(
        "what is no sync mode",
        arguments: ["", "interval", "interval:", "interval:0", "interval:-5", "interval:9999999"])
    func noSyncModes(text: String) {
        #expect(SyncChoice(argument: text) == nil)
    }

    @Test("the address is never empty and says why it was chosen")
    func address() throws {
        let guessed = try AdvertisedAddress.choose(flag: nil)
        #expect(guessed.host.split(separator: ".").count == 4)
        #expect(guessed.reason.contains("-ip=<host>"))
        #expect(try AdvertisedAddress.choose(flag: nil, bind: "0.0.0.0") == guessed)
        #expect(try AdvertisedAddress.choose(flag: nil, bind: "127.0.0.7").host == "127.0.0.7")
        #expect(try AdvertisedAddress.choose(flag: "h", bind: "127.0.0.7").host == "h")
    }

    @Test("the start is reported in full")
    func startReport() throws {
        let server = try configuration("-dir=/d", "-ip=10.0.0.9", "-sync=none", "-ip.bind=0.0.0.0")
        let report = StartReport(
            StartFacts(
                process: server.process, master: (server.master, .init(http: 9333, grpc: 19_333)),
                volume: (server.volume, .init(http: 8080, grpc: 18_080)), recoverySeconds: 0.0125,
                volumeCount: 1,
                recoveryLines: ["volume 3: 2 needles after the checkpoint"]),
            took: .milliseconds(1234))
        #expect(
            report.lines == [
                "weed \(Version.text) (\(Version.platform)): ready after 1.23 s",
                "  master         http://10.0.0.9:9333",
                "  volume server  http://10.0.0.9:8080",
                "  address        10.0.0.9: from the ip setting",
                "  listening on   0.0.0.0",
                "  security       no security.toml found: no tokens, and no TLS between servers",
                "  data           /d",
                "  sync           none: a power failure may lose about the last 30 s of acknowledged writes",
                "  recovery       1 volume in 12 ms",
                "                 volume 3: 2 needles after the checkpoint",
                "try it: curl -F file=@/etc/hostname http://10.0.0.9:9333/submit",
            ])
    }

    @Test("few descriptors for connections are told, and what to raise")
    func openFiles() {
        #expect(OpenFiles.shortage(volumes: 5000, limit: 20_000) == nil)
        #expect(OpenFiles.shortage(volumes: 100, limit: 1024) == nil)
        #expect(
            OpenFiles.shortage(volumes: 300, limit: 1024)
                == "300 volumes use 600 of 1024 file descriptors, leaving 424 for connections: "
                + "raise the hard limit (ulimit -Hn, or LimitNOFILE= in systemd)")
        #expect(
            OpenFiles.shortage(volumes: 600, limit: 1024)?.contains("leaving 0 for") == true)
    }

    @Test("flags of SeaweedFS without effect are left out and told")
    func ignoredFlags() throws {
        #expect(
            try Line.notes([
                "server", "-master.telemetry=false", "-volume.index", "leveldb",
                "-master.resumeState", "-dir=x", "-filer=false",
            ]) == [
                "-master.telemetry has no effect: no telemetry is sent",
                "-volume.index has no effect: the index is always on disk and uses little memory",
                "-master.resumeState has no effect: the master always resumes",
            ])
    }

    @Test(
        "flags of SeaweedFS for what is not here are refused with the reason",
        arguments: [
            "-webdav=true", "-sftp", "-iam", "-mq.broker",
        ])
    func refusedFlags(flag: String) {
        let name = flag.split(separator: "=")[0]
        #expect(Line.message(["server", flag]).hasPrefix("\(name) is not supported: this server "))
        #expect(Line.message(["server", "\(name)=false", "-ip=127.0.0.1"]) == "accepted")
    }
}
