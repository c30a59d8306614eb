import BucketMessages
import Buckets
import HTTPServer
import Model
import S3

/// The calls for a multipart upload.
struct UploadCalls {
    let context: CallContext
    let object: BucketObject

    private var call: S3Call { context.call }

    private func upload() throws -> MultipartUpload {
        guard let id = call.query["uploadId"].flatMap({ UploadID($0) }) else {
            throw MultipartUpload.absence
        }
        return MultipartUpload(id, of: object)
    }

    private func response(_ root: StaticString, _ body: (inout XMLWriter) -> Void) -> S3Response {
        .document(root) {
            $0.add("Bucket", object.bucket.name)
            // XML cannot hold most control characters, and the client must be able to read the rest.
            $0.encodesNames = object.name.contains { $0 < 0x20 }
            $0.add("Key", name: object.name)
            body(&$0)
        }
    }

    func begin() async throws -> S3Response {
        let upload = try await MultipartUpload.begin(object, headers: call.objectHeaders())
        return response("InitiateMultipartUploadResult") { $0.add("UploadId", upload.id) }
    }

    func putPart() async throws -> S3Response {
        let upload = try upload()
        guard let number = try call.number("partNumber", in: MultipartUpload.partNumbers) else {
            throw S3Error.invalidArgument("a part needs its partNumber")
        }
        guard let source = try await context.copySource(allowsRange: true) else {
            return .stored(try await upload.put(part: number, context.content()))
        }
        return .copied(try await upload.put(part: number, source), "CopyPartResult")
    }

    func listParts() async throws -> S3Response {
        let upload = try upload()
        let marker = try call.number("part-number-marker") ?? 0
        let limit = min(ListQuery.pageLimit, try call.number("max-parts") ?? .max)
        let parts = try await upload.parts().filter { $0.number > marker }
        return response("ListPartsResult") { xml in
            xml.add("UploadId", upload.id)
            xml.addOwner("Initiator")
            xml.addOwner()
            xml.add("StorageClass", "STANDARD")
            xml.add("PartNumberMarker", marker)
            xml.add("NextPartNumberMarker", parts.prefix(limit).last?.number ?? marker)
            xml.add("MaxParts", limit)
            xml.add("IsTruncated", parts.count > limit)
            for (number, record) in parts.prefix(limit) {
                xml.group("Part") { xml in
                    xml.add("PartNumber", number)
                    xml.add("LastModified", time: record.modified)
                    xml.add(record.etag)
                    xml.add("Size", record.size)
                    for algorithm in BodyChecksum.Algorithm.allCases {
                        xml.add(algorithm.element, record.checksum(algorithm))
                    }
                }
            }
        }
    }

    func complete() async throws -> S3Response {
        let upload = try upload()
        guard try BodyChecksum.Algorithm(call) == nil else {
            throw S3Error.notImplemented(
                "a checksum over all parts, but verifies that of each part")
        }
        let listed = try await context.document("CompleteMultipartUpload").all("Part")
        let numbers = listed.compactMap { $0["PartNumber"].flatMap { Int($0) } }
        guard !listed.isEmpty, numbers.count == listed.count else {
            throw S3Error.malformedXML("the document must have parts, each with a PartNumber")
        }
        guard zip(numbers, numbers.dropFirst()).allSatisfy(<) else {
            throw S3Error(400, "InvalidPartOrder", "the numbers of the parts must ascend")
        }
        let wanted = Dictionary(uniqueKeysWithValues: zip(numbers, listed))
        func isWanted(_ part: MultipartUpload.Part) -> Bool {
            guard let entry = wanted[part.number],
                part.record.etag.isNamed(by: (entry["ETag"] ?? "")[...])
            else { return false }
            return BodyChecksum.Algorithm.allCases.allSatisfy {
                [nil, "", part.record.checksum($0)].contains(entry["\($0.element)"])
            }
        }
        let record = try await upload.complete(
            numbers, isWanted: isWanted, if: Conditions(call).require)
        return response("CompleteMultipartUploadResult") {
            $0.add("Location", PercentEncoding.path(call.path))
            $0.add(record.etag)
        }
    }

    func abort() async throws -> S3Response {
        try await upload().abort()
        return .noContent
    }
}

extension NameRecord {
    fileprivate func checksum(_ algorithm: BodyChecksum.Algorithm) -> String? {
        headers.first { $0.name == algorithm.header }?.value
    }
}
