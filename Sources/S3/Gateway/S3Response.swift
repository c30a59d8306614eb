import Model
import BucketMessages
import Bytes
import HTTPServer

/// The response to a call.
struct S3Response {
    var status = 200
    var headers: [ObjectHeader] = []
    var body = ResponseBody.empty

    static var noContent: S3Response { S3Response(status: 204, body: .none) }

    static func document(
        _ root: StaticString, hasNamespace: Bool = true, _ body: (inout XMLWriter) -> Void
    ) -> S3Response {
        xml(XMLWriter.document(root, hasNamespace: hasNamespace, body))
    }

    static func xml(_ document: ByteBuffer) -> S3Response {
        S3Response(
            headers: [ObjectHeader("Content-Type", "application/xml")], body: .bytes(document))
    }

    static func stored(_ record: NameRecord) -> S3Response {
        S3Response(
            headers: [ObjectHeader("ETag", record.etag.quoted)]
                + (record.metadata.checksum?.headers ?? []))
    }

    static func copied(_ record: NameRecord, _ root: StaticString) -> S3Response {
        document(root) {
            $0.add("LastModified", time: record.modified)
            $0.add(record.etag)
            record.metadata.checksum?.write(to: &$0)
        }
    }

    static func failure(_ error: S3Error, of call: S3Call?, id: String?) -> S3Response {
        var response = document("Error", hasNamespace: false) {
            error.write(to: &$0)
            $0.add("BucketName", call?.bucket)
            if let name = call?.name, !name.isEmpty { $0.add("Key", readable: name) }
            $0.add("RequestId", id)
        }
        response.status = error.status
        response.headers += error.headers
        if error.status == 503 { response.headers.append(ObjectHeader("Retry-After", "1")) }
        return response
    }
}
