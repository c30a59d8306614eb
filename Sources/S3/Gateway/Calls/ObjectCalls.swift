import BucketMessages
import Buckets
import HTTPServer
import Model

/// The calls that change one object.
struct ObjectCalls {
    let context: CallContext
    let object: BucketObject

    private var call: S3Call { context.call }

    /// Serves PutObject and CopyObject; ``BucketObject/put(_:metadata:isUnconditional:if:)`` has the steps.
    func put() async throws -> S3Response {
        let isCopy = call["x-amz-copy-source"] != nil
        let conditions = try Conditions(ofChange: call)
        let record =
            isCopy
            ? try await copy(if: conditions)
            : try await object.put(
                context.content(), metadata: call.metadata(),
                isUnconditional: conditions.isEmpty, if: conditions.require)
        var response: S3Response = isCopy ? .copied(record, "CopyObjectResult") : .stored(record)
        await context.announceExpiry(of: record, in: object.bucket, to: &response)
        return response
    }

    /// Returns whether a directive asks for the request's headers instead of the source's.
    private func replaces(_ directive: String) throws -> Bool {
        guard [nil, "COPY", "REPLACE"].contains(call[directive]) else {
            throw S3Error(.invalidArgument, "\(directive) must be COPY or REPLACE")
        }
        return call[directive] == "REPLACE"
    }

    private func copy(if conditions: Conditions) async throws -> NameRecord {
        let headers = try replaces("x-amz-metadata-directive") ? call.clientHeaders() : nil
        let replacesTags = try replaces("x-amz-tagging-directive")
        let tags = replacesTags ? try call.tags() : nil
        // The copy computes its own checksum, because that of a multipart source would not fit it.
        func metadata(_ source: NameRecord) -> ObjectMetadata {
            ObjectMetadata(
                clientHeaders: headers ?? source.metadata.clientHeaders,
                tags: replacesTags ? tags : source.metadata.tags)
        }
        let algorithm = try call[UploadChecksum.algorithmHeader].map(
            ChecksumAlgorithm.init(named:))
        let isOntoItself =
            try call.copySource().map { $0 == (object.bucket.name, object.name) } == true
        if isOntoItself { try context.identity.require(.write, object.bucket.name, object.name) }
        // A copy onto itself changes only the headers, unless a new checksum needs the bytes.
        if !isOntoItself || algorithm != nil, let source = try await context.copySource() {
            return try await object.put(
                source.adding(algorithm ?? source.record.metadata.checksum?.algorithm),
                metadata: metadata(source.record)
            ) {
                try context.requireClient()
                try conditions.require($0)
            }
        }
        guard headers != nil || replacesTags || call["x-amz-storage-class"] != nil else {
            throw S3Error(.invalidRequest, "a copy onto itself must replace the object's metadata")
        }
        let sourceConditions = try Conditions(ofSource: call)
        return try await object.setMetadata(metadata) {
            try sourceConditions.require($0)
            try conditions.require($0)
        }
    }

    func delete() async throws -> S3Response {
        try await object.delete(if: Conditions(ofChange: call).require)
        return .noContent
    }

    /// Stores the file of a form, and answers as its fields ask.
    func post() async throws -> S3Response {
        let record = try await object.put(context.content(), metadata: call.metadata()) { _ in }
        var response = call["success_action_status"] == "200" ? S3Response() : .noContent
        var location = context.location
        if let target = call["success_action_redirect"] ?? call["redirect"],
            target.hasPrefix("http://") || target.hasPrefix("https://")
        {
            response = S3Response(status: 303)
            // S3 adds three parameters to the target's query, which ends at a fragment.
            let base = target.prefix { $0 != "#" }
            location =
                "\(base)\(base.contains("?") ? "&" : "?")bucket=\(object.bucket.name)"
                + "&key=\(PercentEncoding.path(object.name))&etag=%22\(record.etag)%22\(target[base.endIndex...])"
        } else if call["success_action_status"] == "201" {
            response = .document("PostResponse", hasNamespace: false) {
                $0.add("Location", location)
                $0.add("Bucket", object.bucket.name)
                $0.add("Key", readable: object.name)
                $0.add(record.etag)
            }
            response.status = 201
        }
        response.headers += S3Response.stored(record).headers + [ObjectHeader("Location", location)]
        return response
    }
}
