import Model
import PeerCalls
import RPC
import Testing
import WireMessages

@Suite struct MessageTests {
    @Test("A volume goes over the wire and back")
    func volume() throws {
        let volume = VolumeInfo(
            id: 7, collection: "pics", replication: try ReplicaPlacement(parsing: "112"),
            ttl: try TimeToLive(parsing: "3d"), diskType: "ssd", diskID: 2, size: 1 << 40,
            fileCount: 12, deleteCount: 3, deletedByteCount: 99, modifiedAtSecond: 1_700_000_000,
            version: 3, compactRevision: 65535, readOnlyReason: "full", readOnlyCanDelete: true)
        let bytes = volume.message.serializedBytes()
        let read = try MasterPb_VolumeInformationMessage(serializedBytes: bytes)
        #expect(read.replicaPlacement == 112)
        #expect(read.ttl == 3 * 256 + 3)
        #expect(VolumeInfo(read) == volume)

        let short = try MasterPb_VolumeShortInformationMessage(
            serializedBytes: volume.shortMessage.serializedBytes())
        let brief = VolumeInfo(short)
        #expect(brief.id == 7 && brief.collection == "pics" && brief.ttl == volume.ttl)
        #expect(brief.replication == volume.replication && brief.diskType == "ssd")
        #expect(brief.isReadOnly && brief.readOnlyCanDelete)
    }

    @Test("Absurd numbers of another server are cut down, not trusted and not fatal")
    func absurd() {
        var message = MasterPb_VolumeInformationMessage()
        message.id = .max
        message.replicaPlacement = .max
        message.ttl = .max
        message.version = .max
        message.compactRevision = .max
        message.modifiedAtSecond = .min
        message.size = .max
        let volume = VolumeInfo(message)
        #expect(volume.id == .max && volume.size == .max && volume.version == 255)
        #expect(volume.ttl.isNone)
    }
}
