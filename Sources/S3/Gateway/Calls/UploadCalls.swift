import BucketMessages
import Buckets
import Digests
import HTTPServer
import Model
import S3Client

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
            $0.add("Key", readable: object.name)
            body(&$0)
        }
    }

    /// Serves CreateMultipartUpload, and stores the kind of checksum with the upload's metadata.
    func begin() async throws -> S3Response {
        let checksum = try UploadChecksum(
            algorithm: call[UploadChecksum.algorithmHeader], type: call[UploadChecksum.typeHeader])
        // MinIO's Go library states the conditions of an upload in parts only here.
        if case let conditions = try Conditions(ofChange: call), !conditions.isEmpty {
            try conditions.require(await object.find())
        }
        var metadata = try call.metadata()
        metadata.uploadChecksum = checksum
        let upload = try await MultipartUpload.begin(object, metadata: metadata)
        var response = response("InitiateMultipartUploadResult") { $0.add("UploadId", upload.id) }
        response.headers += checksum?.headers ?? []
        return response
    }

    /// Serves UploadPart and UploadPartCopy.
    func putPart() async throws -> S3Response {
        let upload = try upload()
        guard let number = try call.number("partNumber", in: MultipartUpload.partNumbers) else {
            throw S3Error(.invalidArgument, "a part needs its partNumber")
        }
        let algorithm = try await upload.checksum()?.algorithm
        if let source = try await context.copySource(allowsRange: true) {
            return .copied(
                try await upload.put(part: number, source.adding(algorithm)), "CopyPartResult")
        }
        // The completion needs the upload's kind of checksum from every part. If the client sends
        // none, or another, the gateway verifies what it sends and computes the missing one.
        let missing = try ChecksumAlgorithm(call) == algorithm ? nil : algorithm
        return .stored(try await upload.put(part: number, context.content().adding(missing)))
    }

    func listParts() async throws -> S3Response {
        let upload = try upload()
        let marker = try call.number("part-number-marker") ?? 0
        let limit = min(ListQuery.pageLimit, try call.number("max-parts") ?? .max)
        let parts = try await upload.parts().filter { $0.number > marker }
        let checksum = try await upload.checksum()
        return response("ListPartsResult") { xml in
            xml.add("ChecksumAlgorithm", checksum?.algorithm.rawValue.uppercased())
            xml.add("ChecksumType", checksum?.type)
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
                    xml.add("Size", record.contentSize)
                    if let sum = record.metadata.checksum {
                        xml.add(sum.algorithm.element, sum.value)
                    }
                }
            }
        }
    }

    /// Serves CompleteMultipartUpload: checks the client's list, and passes it to ``MultipartUpload``.
    func complete() async throws -> S3Response {
        let upload = try upload()
        // Some SDKs give the root the name of their own type.
        let listed = try await context.document(
            "CompleteMultipartUpload", "CompletedMultipartUpload", "MultipartUpload"
        ).all("Part")
        // The client would take a checksum for verified that the gateway cannot compute.
        for field in listed.lazy.flatMap(\.children)
        where field.name.hasPrefix("Checksum") && !field.bytes.isEmpty {
            _ = try ChecksumAlgorithm(named: String(field.name.dropFirst("Checksum".count)))
        }
        let numbers = listed.compactMap { $0["PartNumber"].flatMap { Int($0) } }
        guard !listed.isEmpty, numbers.count == listed.count else {
            throw S3Error(.malformedXML, "the document must have parts, each with a PartNumber")
        }
        guard zip(numbers, numbers.dropFirst()).allSatisfy(<) else {
            throw S3Error(.invalidPartOrder, "the numbers of the parts must ascend")
        }
        let wanted = Dictionary(uniqueKeysWithValues: zip(numbers, listed))
        func isWanted(_ part: MultipartUpload.Part) -> Bool {
            guard let entry = wanted[part.number],
                part.record.etag.isNamed(by: (entry["ETag"] ?? "")[...])
            else { return false }
            // Every checksum that the entry states must be the part's; an empty element states none.
            let stored = part.record.metadata.checksum
            return ChecksumAlgorithm.allCases.allSatisfy { algorithm in
                guard let stated = entry["\(algorithm.element)"], !stated.isEmpty else {
                    return true
                }
                return stored?.algorithm == algorithm && stored?.value == stated
            }
        }
        context.keepAlive()
        let record = try await upload.complete(
            numbers, isWanted: isWanted, checksum: checksum, if: Conditions(ofChange: call).require)
        // A repeated completion finds the object, which another request may have made of other parts.
        guard record.upload != upload.id || record.etag == Self.etag(ofParts: listed) else {
            throw MultipartUpload.absence
        }
        var response = response("CompleteMultipartUploadResult") {
            $0.add("Location", context.location)
            $0.add(record.etag)
            record.metadata.checksum?.write(to: &$0)
        }
        await context.announceExpiry(of: record, in: object.bucket, to: &response)
        return response
    }

    /// Returns the ETag of an object that consists of the listed parts.
    private static func etag(ofParts listed: [XMLTree]) -> ETag {
        let digits = listed.flatMap { ($0["ETag"] ?? "").utf8.compactMap(\.hexValue) }
        let digests = stride(from: 1, to: digits.count, by: 2).map {
            digits[$0 - 1] << 4 | digits[$0]
        }
        return ETag(md5: HashFunction.md5.digest(digests), parts: UInt16(clamping: listed.count))
    }

    /// Returns the checksum of a completed object, unless that or its size is not the announced one.
    private func checksum(_ stored: UploadChecksum?, _ parts: [NameRecord]) throws
        -> StoredChecksum?
    {
        // This is the last step at which the upload can stay open for another attempt.
        try context.requireClient()
        let size = parts.reduce(0) { $0 + $1.contentSize }
        guard [nil, "\(size)"].contains(call["x-amz-mp-object-size"]) else {
            throw S3Error(
                .invalidRequest, "x-amz-mp-object-size differs from the \(size) bytes of the parts")
        }
        // A checksum that only the completion states is verified too, from those that the parts came with.
        let kind =
            try stored
            ?? UploadChecksum(
                algorithm: ChecksumAlgorithm(call)?.rawValue,
                type: call[UploadChecksum.typeHeader])
        return try kind?.combine(parts, for: call)
    }

    func abort() async throws -> S3Response {
        try await upload().abort()
        return .noContent
    }
}
