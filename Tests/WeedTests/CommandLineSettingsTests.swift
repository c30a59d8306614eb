import Access
@testable import ClusterClient
import Model
import RPC
import Testing
import Volume

@testable import CommandSupport
@testable import Program

@Suite("Command line: weed master and weed volume")
struct CommandLineSettingsTests {
    @Test("the defaults of weed master are those of SeaweedFS")
    func masterDefaults() throws {
        let command = try Line.read(MasterCommand.self, ["master", "-mdir=/m", "-ip=10.0.0.1"])
        let (process, master) = try command.settings()
        #expect(master.directory == "/m")
        #expect(master.ports == (9333, 19_333))
        #expect(master.volumeSizeLimit == 30_720 << 20)
        #expect(master.defaultReplication == nil)
        #expect(master.garbageThreshold == 0.3)
        #expect(master.vacuumIntervalSeconds == 840)
        #expect(master.vacuumDelaySeconds == 86_400)
        #expect(master.repairAfterSeconds == 900)
        #expect(!master.isHTTPDisabled)
        #expect(process.bind == "10.0.0.1")
    }

    @Test("the delay of the vacuum does not depend on its interval")
    func vacuumDelay() throws {
        func delay(_ flags: String...) throws -> Int {
            let words = ["master", "-mdir=/m", "-ip=10.0.0.1"] + flags
            return try Line.read(MasterCommand.self, words).settings().1.vacuumDelaySeconds
        }
        #expect(try delay("-vacuumIntervalSeconds=840") == 86_400)
        #expect(try delay("-vacuumIntervalSeconds=60", "-vacuumDelaySeconds=7") == 7)
        #expect(throws: (any Error).self) { try delay("-vacuumDelaySeconds=2592001") }
    }

    @Test("the defaults of weed volume are those of SeaweedFS, but durable")
    func volumeDefaults() throws {
        let command = try Line.read(VolumeCommand.self, ["volume", "-dir=/v"])
        let (process, volume) = try command.settings()
        #expect(volume.directories == [.init(path: "/v", maxVolumes: -1, diskType: "")])
        #expect(volume.ports == VolumePorts(http: 8080, grpc: 18_080, readOnly: 0))
        #expect(volume.masters.addresses == ["localhost:9333"] && !volume.masters.isGiven)
        #expect(volume.fileSizeLimit == 256 << 20)
        #expect(volume.readMode == .proxy)
        #expect(volume.preStopSeconds == 10)
        #expect(volume.minFreeSpace == nil)
        #expect(volume.sync == .always)
        #expect(volume.publicURL == nil)
        #expect(volume.id == nil)
        #expect(process.idleSeconds == 30)
    }

    @Test(
        "masters as people write them",
        arguments: [
            ("http://m:9333", "m:9333"), (" m:9333/ , HTTP://n:1 ", "m:9333,n:1"),
            ("https://m:9333", nil), ("http://m:9333/x", nil), ("m", nil),
        ] as [(String, String?)])
    func masters(_ text: String, _ expected: String?) {
        #expect(MasterList(argument: text)?.argument == expected)
    }

    @Test("every flag of weed volume arrives where it belongs")
    func volumeFlags() throws {
        let command = try Line.read(
            VolumeCommand.self,
            [
                "volume", "-dir=/a,/b", "-max", "100,0", "-mserver=m1:9333,m2:9334.1234",
                "-port=2", "-port.grpc=3", "-port.public=4", "-publicUrl=e.org:80", "-id=one",
                "-dataCenter=dc", "-rack=r", "-disk=ssd,hdd", "-readMode=local",
                "-fileSizeLimitMB=7", "-idleTimeout=9", "-preStopSeconds=0", "-minFreeSpace=10GiB",
                "-compactionMBps=5", "-sync=none", "-ip=h", "-ip.bind=::", "-whiteList=10.0.0.1",
            ])
        let (process, volume) = try command.settings()
        #expect(
            volume.directories == [
                .init(path: "/a", maxVolumes: 100, diskType: "ssd"),
                .init(path: "/b", maxVolumes: 0, diskType: "hdd"),
            ])
        #expect(volume.masters.masters.map(\.long) == ["m1:9333.19333", "m2:9334.1234"])
        #expect(volume.ports == VolumePorts(http: 2, grpc: 3, readOnly: 4))
        #expect(volume.publicURL == "e.org:80")
        #expect(volume.id == "one")
        #expect((volume.dataCenter, volume.rack) == ("dc", "r"))
        #expect(volume.readMode == .local)
        #expect(volume.fileSizeLimit == 7 << 20)
        #expect(volume.preStopSeconds == 0)
        #expect(volume.minFreeSpace == .bytes(10 << 30))
        #expect(volume.compactionBytesPerSecond == 5 << 20)
        #expect(volume.sync == .none)
        #expect((process.address.host, process.bind, process.idleSeconds) == ("h", "::", 9))
        #expect(process.access.control.policy.admits(Caller("10.0.0.1")))
    }

    @Test(
        "free space as people write it",
        arguments: [
            ("1", .percent(1)), ("0.5", .percent(0.5)), ("100", .percent(100)),
            ("101", .bytes(101)), ("10GiB", .bytes(10 << 30)), ("10gb", .bytes(10_000_000_000)),
            ("5 MiB", .bytes(5 << 20)), ("7k", .bytes(7000)), ("8B", .bytes(8)),
            ("x", nil), ("", nil), ("-1", nil), ("10XiB", nil), ("99999PiB", nil),
            ("1GiB, 5", .each([.bytes(1 << 30), .percent(5)])), ("1,x", nil), (",", nil),
        ] as [(String, FreeSpaceChoice?)])
    func freeSpace(text: String, expected: FreeSpaceChoice?) {
        #expect(FreeSpaceChoice(argument: text) == expected)
    }

    @Test(
        "masters as people write them",
        arguments: [
            ("a:1", ["a:1.10001"]), ("a:1,b:2", ["a:1.10001", "b:2.10002"]),
            ("a:1, b:2.5", ["a:1.10001", "b:2.5"]), ("a:1,a:1", ["a:1.10001"]),
            ("[::1]:9", ["[::1]:9.10009"]), ("", nil), ("a", nil), ("a:0", nil), ("a:1.", nil),
            ("a:1.2.3", nil), ("a:70000", nil), (":1", nil),
        ] as [(String, [String]?)])
    func masters(text: String, expected: [String]?) {
        #expect(MasterList(argument: text)?.masters.map(\.long) == expected)
    }

    @Test("a bad value is answered with what would be a good one")
    func badValues() {
        #expect(
            Line.message(["volume", "-max=1,2"])
                == "-max has 2 values for 1 directories: give one value, or one per directory")
        #expect(
            Line.message(["volume", "-port=8080", "-port.grpc=8080"])
                == "-port and -port.grpc use the same port: 8080")
        #expect(
            Line.message(["master", "-port=60000"])
                == "HTTP port 60000 is too high for the default gRPC port (port + 10000): set -port.grpc"
        )
        #expect(
            Line.message(["master", "-peers=a,b:2"])
                == "-peers: \"a\" is not host:port; expected a comma-separated list, or none")
        #expect(
            Line.message(["volume", "-preStopSeconds=-1"])
                == "-preStopSeconds=-1 is not a number of seconds from 0 to 3600")
        #expect(
            Line.message(["volume", "-ip=999.1.1.1"])
                == "-ip=999.1.1.1 is not a host name or IP address")
        #expect(Line.message(["volume", "-ip=1:2"]) == "-ip=1:2 is not a host name or IP address")
        #expect(
            Line.message(["master", "-whiteList=10.0.0.0/8,junk"])
                == "-whiteList: \"junk\" is not an IP address or network, such as 10.1.2.3, 10.0.0.0/8 or fd00::/8"
        )
        #expect(
            Line.message(["volume", "-images.fix.orientation", "-images.workers=0"])
                == "-images.fix.orientation needs a worker: remove -images.workers=0")
        #expect(
            Line.message(["server", "-volume.images.workers=-1"])
                == "-volume.images.workers=-1 must be from 0 to 256")
    }

    @Test("a gRPC port that is taken is named with the flag that chooses another")
    func takenPort() {
        let error = RPCServerError.cannotListen(host: "127.0.0.1", port: 19_333, reason: "in use")
        for (flag, named) in [
            ("port", "-port.grpc"), ("master.port", "-master.port.grpc"),
            ("volume.port", "-volume.port.grpc"),
        ] {
            let failure = StartFailure.make(error, bind: "127.0.0.1", port: 9333, flag)
            #expect(
                failure.description
                    == "cannot listen for gRPC on 127.0.0.1:19333: in use; stop the process using "
                    + "the port, or choose another with \(named)")
            #expect(failure.exitCode == 78)
        }
    }

    @Test("flags of SeaweedFS without effect are told")
    func ignored() throws {
        #expect(
            try Line.notes(["volume", "-index", "leveldb", "-hasSlowRead", "-dir=x"]).count == 2)
        #expect(
            try Line.notes(["master", "-telemetry=false", "-pulseSeconds", "3"]).count == 2)
    }

    @Test("a master and a volume server report what they are")
    func reports() throws {
        let master = try Line.read(MasterCommand.self, ["master", "-mdir=/m", "-ip=10.0.0.1"])
        let (process, settings) = try master.settings()
        #expect(
            StartReport(
                StartFacts(process: process, master: (settings, .init(http: 9333, grpc: 19_333))),
                took: .milliseconds(5)
            ).lines == [
                "weed \(Version.text) (\(Version.platform)): ready after 5.0 ms",
                "  master         http://10.0.0.1:9333",
                "  address        10.0.0.1: from the ip setting",
                "  listening on   10.0.0.1",
                "  security       no security.toml found: no tokens, and no TLS between servers",
                "  master state   /m",
            ])
        let volume = try Line.read(
            VolumeCommand.self, ["volume", "-dir=/v", "-ip=10.0.0.2", "-master=10.0.0.1:9333"])
        let (place, store) = try volume.settings()
        #expect(
            StartReport(
                StartFacts(process: place, volume: (store, .init(http: 8080, grpc: 99))),
                took: .milliseconds(5)
            ).lines == [
                "weed \(Version.text) (\(Version.platform)): ready after 5.0 ms",
                "  volume server  http://10.0.0.2:8080",
                "                 gRPC on port 99: 10.0.0.2:8080.99",
                "  address        10.0.0.2: from the ip setting",
                "  listening on   10.0.0.2",
                "  security       no security.toml found: no tokens, and no TLS between servers",
                "  masters        10.0.0.1:9333",
                "  data           /v",
                "  sync           always: acknowledged writes are on disk",
                "  recovery       0 volumes in 0.0 ms",
            ])
    }
}
