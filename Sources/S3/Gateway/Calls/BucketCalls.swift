import BucketMessages
import Buckets
import Bytes
import HTTPServer
import Model
import S3Client

/// The calls for a bucket as a whole, other than its listings.
struct BucketCalls {
    private static let deleteLimit = Removal.batchLimit
    /// The number of buckets that one call asks at a time.
    private static let window = 64
    /// How long ListBuckets waits for all the buckets that are away.
    private static let listPatience = Duration.seconds(1)
    /// The region that every bucket reports.
    private static let region = "us-east-1"

    let context: CallContext
    let bucket: BucketHandle

    /// Serves ListBuckets, with the buckets that the caller may see.
    static func listAll(_ context: CallContext) async throws -> S3Response {
        let query = context.call.query
        let wantedRegion = context.call.parameter("bucket-region")
        // Buckets are created for any region and do not remember it, so no selection would be right.
        guard wantedRegion == nil || wantedRegion == region else {
            throw S3Error.notImplemented("a bucket-region other than \(region): leave it out")
        }
        let all = try await BucketLife.all(context.cluster).filter {
            context.identity.sees($0) && $0.description.hasPrefix(query["prefix"] ?? "")
                && $0.description > query["continuation-token"] ?? ""
        }
        let names = all.prefix(try context.call.number("max-buckets", in: 1...10_000) ?? .max)
        // A bucket whose servers are down is listed all the same, without its true time.
        let buckets = names.map { context.bucket($0).impatient(after: listPatience) }
        let times = await buckets.mapConcurrently(window: window) {
            try await BucketLife($0).creationTime()
        }
        return .document("ListAllMyBucketsResult") { xml in
            xml.addOwner()
            xml.group("Buckets") { xml in
                for (name, time) in zip(names, times) {
                    xml.group("Bucket") {
                        $0.add("Name", name)
                        $0.add("CreationDate", time: (try? time.get()) ?? 0)
                        $0.add("BucketRegion", wantedRegion)
                    }
                }
            }
            xml.add("Prefix", query["prefix"])
            if names.count < all.count { xml.add("ContinuationToken", names.last) }
        }
    }

    func create() async throws -> S3Response {
        var tags: TagSet?
        if context.call.http.hasBody {
            let document = try await context.document("CreateBucketConfiguration")
            // The gateway answers for any region.
            for setting in document.children
            where !["LocationConstraint", "Tags"].contains(setting.name) {
                throw S3Error.notImplemented("the setting \(setting.name)")
            }
            tags = try document.all("Tags").first.map {
                try TagSet($0.children, limit: TagSet.bucketLimit)
            }
        }
        let life = BucketLife(bucket)
        if !context.identity.may(.admin, bucket.name) {
            // Clients such as rclone create the bucket before each upload, which changes nothing.
            do {
                _ = try await life.creationTime()
            } catch let error as BucketError where error.kind == .noBucket {
                throw context.identity.refusal(.admin, bucket.name)
            }
        } else {
            try await life.create()
            if let tags, !tags.isEmpty {
                try await SettingCalls(context: context, bucket: bucket).store(
                    String(buffer: tags.document), as: Setting.tagging.rawValue)
            }
        }
        return S3Response(headers: [ObjectHeader("Location", "/\(bucket.name)")])
    }

    func head() async throws -> S3Response {
        _ = try await BucketLife(bucket).creationTime()
        return S3Response(headers: [ObjectHeader("x-amz-bucket-region", Self.region)])
    }

    func delete() async throws -> S3Response {
        defer { context.shared.settings.forget(bucket.name) }
        try await BucketLife(bucket).delete()
        return .noContent
    }

    /// Logs each object of a batch delete, which the request's own line does not name.
    private func log(_ deletes: some Sequence<(XMLTree, Result<Void, S3Error>)>) {
        let accessLog = context.exchange.batchLog(of: context.call.http, user: context.signer?.name)
        for (object, result) in deletes {
            let error: S3Error? = if case .failure(let error) = result { error } else { nil }
            if let error {
                context.shared.failures.note(error, of: context.call.http, by: context.signer)
            }
            let name = object.all("Key")[0].bytes.prefix(S3Call.nameLimit)
            accessLog?(S3Call.loggedPath(bucket.name, Array(name)), error?.status ?? 204)
        }
    }

    /// Checks and authorizes one object of a batch delete.
    private func item(for object: XMLTree, if conditions: Conditions) throws -> BatchDelete.Item {
        let name = try context.call.objectKey(object.all("Key")[0].bytes)
        try S3Call.check(name: name)
        try S3Call.check(version: object["VersionId"].flatMap { $0.isEmpty ? nil : $0 })
        try context.identity.require(.write, bucket.name, name)
        return BatchDelete.Item(name) { try conditions.require($0) }
    }

    /// Serves DeleteObjects, in which each object is authorized, and can fail, by itself.
    func deleteObjects() async throws -> S3Response {
        // A missing bucket fails the request, and not each of its objects.
        _ = try await head()
        let document = try await context.document("Delete")
        let objects = document.all("Object")
        guard (1...Self.deleteLimit).contains(objects.count),
            objects.allSatisfy({ $0["Key"]?.isEmpty == false })
        else {
            throw S3Error(
                .malformedXML,
                "the document must have 1 to \(Self.deleteLimit) objects, each with a Key")
        }
        // SDKs raise nothing for the error of one object, so what cannot be read fails the request.
        try document.allow(once: ["Quiet"], repeated: ["Object"])
        let conditions = try objects.map(Conditions.init(ofEntry:))
        let items = zip(objects, conditions).map { object, conditions in
            Result { try item(for: object, if: conditions) }
        }
        let results = await BatchDelete(in: bucket).run(items).map { $0.mapError(S3Error.init) }
        log(zip(objects, results))
        // Clients repeat a failed request, but not the failed names of a successful one.
        for case .failure(let error) in results where error.status == 503 { throw error }
        let isQuiet = document["Quiet"] == "true"
        return .document("DeleteResult") { xml in
            for (object, result) in zip(objects, results) {
                let error: S3Error? = if case .failure(let error) = result { error } else { nil }
                guard error != nil || !isQuiet else { continue }
                xml.group(error == nil ? "Deleted" : "Error") {
                    $0.add("Key", object["Key"])
                    $0.add("VersionId", object["VersionId"])
                    error?.write(to: &$0)
                }
            }
        }
    }
}
