import Model
import Platform
import Testing

@testable import Needles

/// Volumes in a form that only SeaweedFS serves are named, and nothing takes their place.
@Suite struct UnservedTests {
    private func open(_ scratches: [Scratch]) throws -> VolumeStore {
        var configuration = StoreConfiguration(
            directories: scratches.map { .init(path: $0.path, maxVolumes: 10) })
        configuration.openWaitSeconds = 60
        return try VolumeStore(configuration, logger: quiet)
    }

    @Test func shardsAndRemoteTiersAreNamed() throws {
        let one = Scratch()
        let two = Scratch()
        let info = Array(#"{"version":3,"datFileSize":"8056"}"#.utf8)
        for name in ["cold_40.ec00", "cold_40.ec13", "cold_40.ecx", "cold_40.ecj", "41.ec02"] {
            try one.write(name, [1])
        }
        for name in ["cold_40.ec05", "readme.ec01", "42.ecsum", "43.ec", "44.idx"] {
            try two.write(name, [1])
        }
        try one.write("cold_40.vif", info)
        try one.write("44.vif", info)
        let remote = #"{"files":[{"backendType":"s3","key":"x","fileSize":"9"}],"version":3}"#
        try two.write("old_stuff_50.vif", Array(remote.utf8))
        let store = try open([one, two])
        let found = store.unservedVolumes
        #expect(found.map(\.id) == [40, 41, 50])
        #expect(found.map(\.form) == [.shards(3), .shards(1), .remote])
        #expect(found.map(\.collection) == ["cold", "", "old_stuff"])
        #expect(found[0].reason.contains("ec.decode -volumeId=40 -collection=cold in"))
        #expect(found[1].reason.contains("1 shard of it in \(one.path)"))
        #expect(found[2].reason.contains("volume.tier.download -volumeId=50 -collection=old_stuff"))
        let lines = store.startReport.dropFirst()
        #expect(lines.count == 2, "\(lines)")
        #expect(lines.first?.hasPrefix("volumes 40, 41 are erasure-coded") == true)
        #expect(lines.last?.hasPrefix("volume 50 is not served") == true)

        guard case .outOfReach(let reason) = store.lookup(40) else {
            Issue.record("volume 40 is not known to be here")
            return
        }
        #expect(reason == found[0].reason)
        guard case .absent = store.lookup(44) else {
            Issue.record("volume 44 has no data anywhere")
            return
        }
        let refused = #expect(throws: NeedleError.self) {
            try store.create(41, collection: "", replication: .single, ttl: .none, diskType: "")
        }
        #expect(refused?.description.contains("volume 41 already exists") == true)
        store.close()
        #expect(try one.bytes("cold_40.vif") == info)
    }

    @Test func whatHasADataFileIsServed() throws {
        let scratch = Scratch()
        do {
            let store = try open([scratch])
            try store.create(
                7, collection: "", replication: .single, ttl: .none, diskType: ""
            ).put(1, [1])
            store.close()
        }
        try scratch.write("7.ec00", [1])
        let store = try open([scratch])
        #expect(store.unservedVolumes.isEmpty)
        #expect(try store.volume(7)?.get(1) == [1])
        store.close()
    }
}
