import Model
import Platform
import Testing

@testable import Needles

/// Which build of SeaweedFS reads what is written here.
@Suite struct OffsetWidthTests {
    /// What the first release wrote beside each new volume.
    private let released = Array(
        """
        {"files":[],"version":3,"replication":"","bytesOffset":5,"datFileSize":"0","expireAtSec":"0",\
        "readOnly":false,"ecShardConfig":null,"readOnlyCanDelete":false}
        """.utf8)

    private func store(_ scratch: Scratch) throws -> VolumeStore {
        var configuration = StoreConfiguration(
            directories: [.init(path: scratch.path, maxVolumes: 10)])
        configuration.openWaitSeconds = 60
        return try VolumeStore(configuration, logger: quiet)
    }

    @Test func versionsNameTheBuild() {
        #expect(OffsetWidth(version: "30GB 4.44 ") == .four)
        #expect(OffsetWidth(version: "8000GB 4.48 pypi") == .five)
        #expect(OffsetWidth(version: "0.2.0") == nil && OffsetWidth(version: "") == nil)
    }

    @Test(arguments: [4, 5])
    func theOriginalsVolumesTell(bytes: Int) throws {
        let scratch = Scratch()
        let width = try #require(OffsetWidth(rawValue: bytes))
        do {
            let store = try store(scratch)
            for id in VolumeID(1)...3 {
                _ = try store.create(
                    id, collection: "", replication: .single, ttl: .none, diskType: ""
                ).put(1, [1])
            }
            #expect(!store.knowsOffsetWidth)
            store.close()
        }
        let new = String(decoding: try scratch.bytes("1.vif"), as: UTF8.self)
        #expect(new.contains("\"version\":3") && !new.contains("bytesOffset"))
        // one volume of SeaweedFS, one of the first release, one that was marked since
        try scratch.write(
            "1.vif", Array("{\n  \"version\":  3,\n  \"bytesOffset\":  \(bytes)\n}".utf8))
        try scratch.write("2.vif", released)
        try scratch.write("3.vif", Array(#"{"bytesOffset":5,"readOnly":true,"version":3}"#.utf8))
        let store = try store(scratch)
        #expect(store.volume(1)?.offsetWidth == width && store.volume(2)?.offsetWidth == width)
        let sent = try #require(try store.volume(2)?.infoFile())
        #expect(!String(decoding: sent, as: UTF8.self).contains("bytesOffset"))
        store.close()
        for id in 1...3 {
            #expect(try scratch.bytes("\(id).idx").count == width.rowBytes)
            let text = String(decoding: try scratch.bytes("\(id).vif"), as: UTF8.self)
            #expect(!text.contains("5") || (bytes == 5 && id != 2), "\(text)")
            #expect(text.contains("\"readOnly\":true") == (id == 3))
        }
        let inspector = try IndexInspector(
            directory: scratch.path, name: VolumeName(collection: "", id: 2))
        #expect(inspector.offsetWidth == width)
    }

    @Test func theFirstReleaseTellsNothing() throws {
        let scratch = Scratch()
        do {
            let store = try store(scratch)
            _ = try store.create(
                1, collection: "", replication: .single, ttl: .none, diskType: "")
            store.close()
        }
        try scratch.write("1.vif", released)
        let store = try store(scratch)
        #expect(!store.knowsOffsetWidth)
        store.close()
        #expect(
            !String(decoding: try scratch.bytes("1.vif"), as: UTF8.self).contains("bytesOffset"))
    }
}
