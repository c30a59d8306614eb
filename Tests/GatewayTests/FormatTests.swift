import BucketMessages
import Bytes
import Model
import Testing

@testable import Gateway

@Suite struct FormatTests {
    @Test(arguments: [
        "ab", "Abc", "a_b", "-ab", "ab-", "a..b", "a.-b", "a-.b", "10.0.0.1", "äbc",
        String(repeating: "a", count: 64),
    ])
    func aBadBucketNameIsRefused(name: String) { #expect(BucketName(name) == nil) }

    @Test func onlyTheCollectionWithTheHashHoldsNames() throws {
        let bucket = try #require(BucketName("a--b.c"))
        #expect(CollectionKind(bucket.namesCollection) == .bucketNames(bucket))
        for other in [
            "s3names_a--b.c", "s3names_a--b.c_80000000", bucket.namesCollection + "0",
            bucket.dataCollection,
        ] {
            #expect(!CollectionKind(other).holdsNames)
        }
    }

    @Test(arguments: ChecksumAlgorithm.allCases)
    func metadataIsStoredAsOneListOfHeaders(algorithm: ChecksumAlgorithm) throws {
        let client = [ObjectHeader("x-amz-meta-a", "b"), ObjectHeader("content-type", "c/d")]
        let tags = ObjectHeader("x-amz-tagging", "e=f&g=h")
        var object = ObjectMetadata(clientHeaders: client, tags: tags.value)
        var upload = object
        object.checksum = StoredChecksum(algorithm, value: "AAAA-2")
        upload.uploadChecksum = UploadChecksum(algorithm, type: "COMPOSITE")
        upload.isCreateOnly = true
        let checksum = ObjectHeader("x-amz-checksum-\(algorithm.rawValue)", "AAAA-2")
        let ofUpload = [
            ObjectHeader("x-amz-checksum-algorithm", algorithm.rawValue.uppercased()),
            ObjectHeader("x-amz-checksum-type", "COMPOSITE"), ObjectHeader("create-only", "true"),
        ]
        let cases: [(ObjectMetadata, [ObjectHeader])] = [
            (ObjectMetadata(), []), (object, [checksum] + client + [tags]),
            (upload, client + [tags] + ofUpload),
        ]
        for (metadata, stored) in cases {
            #expect(metadata.encoded == stored.encoded)
            #expect(try ObjectMetadata(decoding: stored.encoded) == metadata)
        }
    }

    @Test func aRecordThatIsCutShortIsRefused() throws {
        var record = NameRecord(.part, tag: 1, modified: 2)
        record.name = [3]
        record.upload = UploadID(time: 4, random: 5)
        record.metadata.clientHeaders = [ObjectHeader("a", "b")]
        record.replaced = [Extent(first: FileID(volume: 6, key: 7, cookie: 8), chunkBits: 9)]
        let bytes = record.encoded
        #expect(try NameRecord(decoding: bytes) == record)
        for length in 0..<bytes.readableBytes {
            #expect(throws: BucketError.self) {
                try NameRecord(decoding: ByteBuffer(bytes: bytes.readableBytesView.prefix(length)))
            }
        }
    }

    @Test(arguments: ["read", "Read:", "Read:*/folder/", "Read:pics/folder/", "Read:/a"])
    func anActionThatCouldBeMisreadIsRefused(action: String) {
        #expect(Identity.Grant(action) == nil)
    }

    @Test(arguments: [
        #"{"name": "a", "credentials": [{"accessKey": "k", "secretKey": hidden}]}"#,
        #"{"name": "a", "credentials": [{"accessKey": "", "secretKey": "hidden"}]}"#,
        #"{"name": "a", "credentials": [{"secretKey": "hidden"}]}"#,
        #"{"name": "a", "credentials": [{"accessKey": "k", "secretKey": "hidden "}]}"#,
        #"{"name": "a", "credentials": [{"accessKey": " k", "secretKey": "hidden"}]}"#,
        #"{"name": "a", "policyNames": ["deny"]}"#, "",
    ])
    func aBadKeyFileIsRefusedWithoutQuotingASecret(identity: String) {
        let error = #expect(throws: KeyRing.Invalid.self) {
            try KeyRing(json: #"{"identities": [\#(identity)]}"#) { _ in nil }
        }
        #expect(error?.description.contains("hidden") == false)
    }
}
