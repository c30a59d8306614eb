import Model
import PeerCalls
import ReplicaControl
import Testing
import WireMessages

@Suite struct SiteMessageTests {
    /// Sites of different releases exchange these values, so they must not change.
    @Test func changesArriveAsTheyWereSent() throws {
        let state = try #require(SiteState(words: [7, 1, 3, 2, 100]))
        let entry = CatalogEntry(
            volume: 3, collection: "pics", ttl: .none, condition: .epochs, members: [])
        let cases: [(change: SiteRequest.Change, kind: String, number: UInt64, flag: Bool)] = [
            (.join(state, maxLag: 60, isSeeded: true), "join", 60, true),
            (.setMaxLag(5), "setMaxLag", 5, false),
            (.yield(4, isPlanned: true), "yield", 4, true),
            (.follow(isResolved: true), "follow", 0, true),
            (.promote(9, isPlanned: true), "promote", 9, true),
            (.promote(9, isPlanned: false), "promote", 9, false),
            (.detach, "detach", 0, false),
            (.createVolume(entry), "createVolume", 0, false),
            (.deleteVolume(3), "deleteVolume", 3, false),
            (.forgetVolume(.max), "forgetVolume", UInt64(VolumeID.max), false),
        ]
        for (change, kind, number, flag) in cases {
            let sent = MasterPb_ChangeSiteRequest(SiteRequest(change, expecting: state))
            let message = try MasterPb_ChangeSiteRequest(serializedBytes: sent.serializedBytes())
            #expect(message.kind == kind && message.number == number && message.flag == flag)
            #expect(try message.decoded().change == change)
        }
    }

    @Test func unknownAndInvalidChangesAreRefused() {
        var message = MasterPb_ChangeSiteRequest()
        message.kind = "melt"
        #expect(throws: StepError.self) { try message.decoded() }
        message.kind = "deleteVolume"
        message.number = 1 << 32
        #expect(throws: StepError.self) { try message.decoded() }
    }

    @Test func theReplicasOfAServerThatListsNoKeysAreRefused() throws {
        var changes = ServerChanges()
        changes.replicas.entries = [ReplicaEntry(volume: 3, directory: DirectoryID("a"), openID: 1)]
        var message = VolumeServerPb_ListChangesResponse(changes)
        // An empty replica has the key 0, which is sent too.
        #expect(try message.decoded().replicas.entries == changes.replicas.entries)
        message.replicas = [.with { $0.volumeID = 3 }]
        let error = #expect(throws: StepError.self) { try message.decoded() }
        #expect(error?.description == "the server runs a release that is too old: upgrade its site")
    }
}
