import AdminDocuments
import FoundationEssentials
import ReplicaControl
import Testing

/// The keys of the masters' responses, and their order, are part of the API.
@Suite struct ResponseTests {
    /// Expects that a document is read whole, and written again with the same bytes.
    @discardableResult
    private func expectKept<Document: Codable>(_: Document.Type, _ lines: String) throws -> Document
    {
        let text = lines.filter { $0 != "\n" }
        let document = try JSONDecoder().decode(Document.self, from: Data(text.utf8))
        var json = JSONWriter()
        json.encode(document)
        #expect(json.text == text)
        return document
    }

    private let losses = #""servers":2,"hosts":1,"racks":0,"dataCenters":0"#
    private let shards = #"[{"number":0,"node":"a:1"}]"#

    @Test func jobsAndPlans() throws {
        try expectKept(
            ListedJob.All.self,
            """
            {"jobs":[{"id":1,"kind":"encode","volume":3,"collection":"","state":"running",
            "requested":true,"step":"copy","stepNumber":2,"checking":true,"stepPercent":50,
            "stepSecondsLeft":9,"source":"a:1","target":"b:2","sourceDisk":"hdd","targetDisk":"ssd",
            "bytes":8,"copied":4,"asked":1,"begun":2,"ended":3,"error":"e","remark":"r",
            "cause":"busy","queued":false,"ratio":"4+2","replication":"002","lostFiles":1,
            "shards":\(shards),"damagedShards":\(shards)}]}
            """)
        try expectKept(
            JobPlan.One.self,
            """
            {"plan":{"volume":3,"kind":"encode","collection":"","bytes":8,"steps":["prepare"],
            "remark":"","source":"a:1","target":"b:2","diskBytesBefore":9,"diskBytesAfter":7,
            "ratio":"4+2","replication":"002","shards":\(shards)}}
            """)
        try expectKept(JobPlan.One.self, "{}")
    }

    @Test func movesDrainsAndBalance() throws {
        try expectKept(
            MoveReports.Moves.self,
            """
            {"moves":[{"id":1,"volume":3,"collection":"","source":"a:1","target":"b:2",
            "reason":"asked","state":"copying","bytes":8,"copied":4,"asked":1,"begun":2,"ended":3,
            "error":"e","remark":"r"}]}
            """)
        try expectKept(
            MoveReports.Drains.self,
            """
            {"drains":[{"node":"a:1","directory":"","state":"stuck","safeToRemove":false,
            "remark":"r","volumes":2,"volumesLeft":1,"bytes":8,"bytesLeft":4,"since":1,
            "bytesPerSecond":2,"secondsLeft":2,"stuck":[{"volume":3,"error":"e"}],"error":"e",
            "remarks":["r"]}]}
            """)
        try expectKept(
            MoveReports.OneBalance.self,
            """
            {"balance":{"state":"idle","spread":0.5,
            "servers":[{"node":"a:1","diskType":"hdd","bytes":3,"wanted":2}]}}
            """)
    }

    @Test func aVolumeOfTheCatalog() throws {
        try expectKept(
            CatalogVolume.self,
            """
            {"volume":3,"collection":"","replication":"002","ttl":"","diskType":"hdd",
            "stage":"established","mode":"epochs","epoch":2,"healthy":false,"issues":["damaged"],
            "seaweedFSShards":[{"node":"a:1","numbers":[0,1],"size":8}],
            "survives":{\(losses),"withChanges":{\(losses)}},"isFull":true,"isNearlyFull":true,
            "isTiered":true,"failureDomain":"rack","ratio":"4+2","decodedReplication":"001",
            "encodings":[{"id":"e1","state":"ready","ratio":"4+2","baseSize":8,"missing":[5],
            "shards":[{"number":0,"node":"a:1","directory":"/d","size":2,"state":"intact"}]}],
            "compatibility":"c","obstacle":"o","job":7,
            "replicas":[{"node":"a:1","grpcPort":10001,"directory":"/d","dataCenter":"dc","rack":"r",
            "role":"member","issues":[],"state":"active","witness":true,"size":8,"files":1,
            "indexSize":4,"base":"e1","localSize":2,"uniqueFiles":0}],
            "usedEncodings":["e1"],"retiredEncodings":[]}
            """)
        try expectKept(
            CatalogPage.Summary.self,
            #"{"next":4,"absentSeaweedFSVolumes":[9],"isWarmingUp":false}"#)
    }

    @Test func theHealthReport() throws {
        let backup = """
            {"directory":"/b","volumes":"1-3","collection":"c","host":"h","state":"ok","lastRun":2,
            "lastComplete":1,"ageSeconds":5,"intervalSeconds":60,"failures":0,"error":"e"}
            """
        try expectKept(
            ClusterReport.self,
            """
            {"isLeader":true,"leader":"m:1","topologyId":"t","version":"v",
            "troubles":[{"effect":"note","title":"t","seconds":1,"reasons":["r"],"remedy":"r"}],
            "masters":[{"address":"m:1","role":"voter","behind":0,"state":"up","version":"v"}],
            "volumes":1,"volumesLackingCopies":0,
            "servers":[{"address":"a:1","dataCenter":"dc","rack":"r","volumes":1,"shards":0,
            "maxVolumes":8,"diskBytes":9,"freeBytes":5,"scrubbedAt":1,"volumesNeverScrubbed":0,
            "state":"up","version":"v"}],
            "absentServers":[{"address":"b:2","dataCenter":"dc","rack":"r","directories":["/d"],
            "isRunning":false,"replicas":1,"lastSeen":1}],
            "volumesUnavailable":0,"volumesDiverged":0,"volumesInCompatibilityMode":0,
            "volumesEncoded":0,"volumesTiered":1,"volumesLackingShards":0,"catalog":true,
            "mirror":{"role":"standby","generation":1,"lagSeconds":0.5,"maxLagSeconds":60,
            "isBehind":false,"peer":"p:1","pendingVolumeCount":1,"pendingBytes":8,"secondsLeft":2,
            "pendingVolumes":[3],"deletedVolumes":[],"disputedVolumes":[],"damagedVolumes":[],
            "disputedFiles":0,"damagedFiles":0,"problems":[{"kind":"noRoom","text":"t"}]},
            "lastBackup":\(backup),"backups":[\(backup)],"serversUp":1,"serversDown":1,
            "copies":[{"copies":3,"volumes":1,"ratio":"4+2","isTiered":true}],
            "encodedSurvive":{\(losses),"withChanges":{\(losses)}},"freeBytes":5,
            "usable":[{"replication":"000","diskType":"hdd","bytes":5}],
            "clients":{"gets":{"state":"work","reasons":[],"secondsSinceSuccess":1},
            "puts":{"state":"someFail","reasons":["r"]}},
            "faults":[{"machine":"b","server":"b:2","directory":"/d","state":"is full",
            "bytesAtRisk":2,"bytesWithOneCopy":1,"bytesWithoutCopy":0,"volumesUnavailable":0}],
            "bytesAtRisk":2,"disksOutOfService":0}
            """)
    }

    @Test func anUnknownLagIsNull() throws {
        var json = JSONWriter()
        json.encode(MirrorSummary(MirrorStatus()))
        #expect(json.text.contains(#""generation":0,"lagSeconds":null,"#))
        let read = try JSONDecoder().decode(MirrorSummary.self, from: Data(json.bytes))
        #expect(read.lagSeconds?.seconds == nil)
    }

    @Test func optionalFieldsMayBeAbsentAndLaterReleasesAddValues() throws {
        let report = try expectKept(
            ClusterReport.self,
            #"{"isLeader":true,"troubles":[],"masters":[{"address":"m:1","role":"leader"}]}"#)
        #expect(report.isHealthy && report.catalog == nil)
        let volume = try expectKept(
            CatalogVolume.self,
            """
            {"volume":3,"collection":"","replication":"000","ttl":"","diskType":"hdd",
            "stage":"melting","mode":"single","issues":["molten","lost"],"replicas":[]}
            """)
        #expect(volume.stage.name == nil && volume.has(.lost))
    }
}
