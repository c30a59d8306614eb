import Flags
import Model
import Testing

@testable import Program

@Suite struct DiskLayoutTests {
    private func configuration(_ flags: String) throws -> ServerConfiguration {
        let words = "server -eachDisk -ip=127.0.0.1 -master.dir=/absent/m \(flags)"
        guard case .run(let task, _) = try Weed.read(words.split(separator: " ").map(String.init))
        else { throw UsageError("no command") }
        return try ServerConfiguration(try #require(task as? ServerCommand))
    }

    @Test func eachDiskGetsItsOwnValuesAndAShareOfTheLimits() throws {
        let layout = try configuration(
            "-dir=/absent/a,/absent/b -volume.max=3,4 -volume.minFreeSpace=1,2GiB "
                + "-volume.maintenanceMBps=100 -volume.images.workers=1 -volume.port.public=7000 "
                + "-volume.publicUrl=one:80,two:80"
        ).disks
        let second = try #require(layout).settings(at: 1)
        #expect(second.directories == [.init(path: "/absent/b", maxVolumes: 4, diskType: "")])
        #expect(second.ports == VolumePorts(http: 8081, grpc: 18081, readOnly: 7001))
        #expect(second.publicURL == "two:80")
        #expect(second.minFreeSpace == .bytes(2 << 30))
        #expect(second.maintenanceBytesPerSecond == 50 << 20)
        #expect(second.compactionBytesPerSecond == 0)
        #expect(second.images.workers == 1)
    }

    @Test(arguments: [
        (2, "", "10+4"), (4, "", "3+1"), (6, "", "4+2"), (14, "", "10+4"),
        (4, "-master.encodeShards=10+4", "10+4"), (4, "-master.peers=127.0.0.1:9333", "10+4"),
    ])
    func theDefaultsFollowTheDisks(count: Int, flags: String, ratio: String) throws {
        let paths = (1...count).map { "/absent/\($0)" }.joined(separator: ",")
        let master = try configuration("-dir=\(paths) \(flags)").master
        #expect(master.encodeRatio.description == ratio)
        #expect(master.defaultReplication == nil && master.impliedReplication?.copies == 2)
    }
}
