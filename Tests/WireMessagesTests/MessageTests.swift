import Testing
import WireMessages

@Suite struct MessageTests {
    @Test("The tags on the wire are those of SeaweedFS")
    func tags() throws {
        var heartbeat = MasterPb_Heartbeat()
        heartbeat.ip = "a"
        heartbeat.port = 1
        heartbeat.maxFileKey = 2
        heartbeat.hasNoVolumes_p = true
        heartbeat.grpcPort = 3
        heartbeat.locationUuids = ["u"]
        heartbeat.volumeDigest = 0
        // (field << 3 | wire type), then the value: written by hand from the list of fields
        let fields: [[UInt8]] = [
            [0x0a, 1, 0x61], [0x10, 1], [0x28, 2], [0x60, 1], [0xa0, 0x01, 3],
            [0xaa, 0x01, 1, 0x75], [0xd8, 0x01, 0],
        ]
        let expected = Array(fields.joined())
        #expect(heartbeat.serializedBytes() == expected)
        heartbeat.clearVolumeDigest()
        #expect(heartbeat.serializedBytes() == Array(expected.dropLast(3)))
    }

    @Test func partsShareLargeFieldsAndJoinToTheSameEncoding() {
        var response = VolumeServerPb_ReadShardsResponse()
        response.pages = [0, -1, 1].map {
            Array(repeating: UInt8($0 + 2), count: WireParts.sharedBytes + $0)
        }
        response.pauseMicroseconds = 7
        let parts = response.serializedParts(behind: 5)
        #expect(response.pages.map(parts.rest.contains) == [true, false, true])
        #expect(parts.first + parts.rest.joined() == response.serializedBytes(behind: 5))
        #expect(parts.count == response.serializedBytes(behind: 5).count)
    }

    @Test("Fields of later releases are passed over and kept")
    func unknownFields() throws {
        var heartbeat = MasterPb_Heartbeat()
        heartbeat.ip = "a"
        let later: [UInt8] = [0xf8, 0x3e, 1]
        let bytes = heartbeat.serializedBytes() + later
        let read = try MasterPb_Heartbeat(serializedBytes: bytes)
        #expect(read.ip == "a" && read.unknownFields == later)
        #expect(read.serializedBytes() == bytes)
    }

    @Test("A field that came to have another type is kept as it is")
    func otherTypes() throws {
        // the port as text, the address as a number
        let bytes: [UInt8] = [0x12, 1, 0x61, 0x08, 5]
        let read = try MasterPb_Heartbeat(serializedBytes: bytes)
        #expect(read.port == 0 && read.ip == "" && read.unknownFields == bytes)
    }

    @Test("The three parts of a KeepConnected answer are fields of their own")
    func parts() throws {
        var response = MasterPb_KeepConnectedResponse()
        response.volumeLocation.leader = "m"
        response.lockRingUpdate.version = 1
        let read = try MasterPb_KeepConnectedResponse(serializedBytes: response.serializedBytes())
        #expect(read.hasVolumeLocation && read.hasLockRingUpdate && !read.hasClusterNodeUpdate)
        #expect(read == response && read != .init())
    }

    @Test("Entries of maps are in the order of their keys")
    func maps() throws {
        var heartbeat = MasterPb_Heartbeat()
        for (index, key) in ["ssd", "", "é", "hdd", "e"].enumerated() {
            heartbeat.maxVolumeCounts[key] = UInt32(index)
        }
        let entries: [[UInt8]] = [
            [0, 0x10, 1], [1, 0x65, 0x10, 4], [3, 0x68, 0x64, 0x64, 0x10, 3],
            [3, 0x73, 0x73, 0x64, 0x10, 0], [2, 0xc3, 0xa9, 0x10, 2],
        ]
        let expected: [UInt8] = entries.flatMap { entry -> [UInt8] in
            [0x22, UInt8(entry.count + 1), 0x0a] + entry
        }
        #expect(heartbeat.serializedBytes() == expected)
        #expect(
            try MasterPb_Heartbeat(serializedBytes: expected).maxVolumeCounts
                == heartbeat.maxVolumeCounts)
    }

    @Test("What is no message is refused with the place")
    func errors() {
        func problem(_ bytes: [UInt8]) -> String? {
            do throws(WireError) {
                _ = try MasterPb_Heartbeat(serializedBytes: bytes)
                return nil
            } catch {
                return error.description
            }
        }
        #expect(
            problem([0x10, 1, 0x0a, 2, 0x61]) == "the message is truncated in the field at byte 2")
        #expect(problem([0x10, 0x80]) == "the message is truncated in the field at byte 0")
        #expect(problem([0x00, 1]) == "invalid field at byte 0 of the message")
        #expect(problem([0x0f]) == "invalid field at byte 0 of the message")
        #expect(
            problem([0x10] + [UInt8](repeating: 0x80, count: 10))
                == "invalid field at byte 0 of the message")
        #expect(
            problem([0x0a, 2, 0xc3, 0x28]) == "the string at byte 2 of the message is not UTF-8")
    }

    @Test("Groups within groups end at the limit of depth")
    func depth() throws {
        func groups(_ count: Int) -> [UInt8] {
            // field 200, as a group
            (0..<count).flatMap { _ in [0xc3, 0x0c] } + (0..<count).flatMap { _ in [0xc4, 0x0c] }
        }
        let deep = groups(100)
        #expect(try MasterPb_Heartbeat(serializedBytes: deep).unknownFields == deep)
        #expect(throws: WireError.tooDeep(limit: 100)) {
            try MasterPb_Heartbeat(serializedBytes: groups(101))
        }
        #expect(throws: WireError.malformed(2)) {
            try MasterPb_Heartbeat(serializedBytes: [0xc3, 0x0c, 0xcc, 0x0c])
        }
    }

    @Test("A short message cannot take much memory")
    func memory() throws {
        // empty entries of `volumes`, two bytes each
        let many = (0..<1 << 19).flatMap { _ in [0x4a, 0] as [UInt8] }
        #expect(throws: WireError.tooLarge(length: 1 << 20)) {
            try MasterPb_Heartbeat(serializedBytes: many)
        }
        let few = try MasterPb_Heartbeat(serializedBytes: Array(many[..<4000]))
        #expect(few.volumes.count == 2000)
    }

    @Test("A caller can limit the number of fields")
    func fieldLimit() throws {
        let bytes: [UInt8] = [0x10, 1, 0x4a, 4, 0x08, 1, 0x10, 1, 0x4a, 0]
        #expect(try MasterPb_Heartbeat(serializedBytes: bytes, fieldLimit: 3).volumes.count == 2)
        #expect(throws: WireError.tooManyFields(limit: 2)) {
            try MasterPb_Heartbeat(serializedBytes: bytes, fieldLimit: 2)
        }
    }

    @Test("Methods have their names on the wire")
    func methods() {
        #expect(MasterPb_Seaweed.assign.path == "/master_pb.Seaweed/Assign")
        #expect(MasterPb_Seaweed.sendHeartbeat.path == "/master_pb.Seaweed/SendHeartbeat")
        #expect(
            VolumeServerPb_VolumeServer.copyFile.path == "/volume_server_pb.VolumeServer/CopyFile")
    }
}
