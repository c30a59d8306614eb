import Bytes
import Digests
import Dispatch
import HTTPServer
import Model
import S3Client

@testable import Gateway

/// The parsers of the S3 gateway.
enum GatewayTargets {
    static let all = [
        FuzzTarget(name: "s3head", run: head), FuzzTarget(name: "s3chunks", run: chunks),
        FuzzTarget(name: "s3form", run: form),
        FuzzTarget(name: "s3document", run: document), FuzzTarget(name: "s3keys", run: keyFile),
    ]

    private static let keys = KeyRing(accessKey: "key", secret: "secret")
    /// The time in the seeds, 20260102T150405Z.
    private static let now: Int64 = 1_767_366_245

    private final class Pieces: RawBody {
        private var rest: ByteBuffer
        private let step: Int

        init(_ bytes: [UInt8], step: Int) {
            rest = ByteBuffer(bytes: bytes)
            self.step = step
        }

        func next() -> ByteBuffer? {
            rest.readableBytes > 0 ? rest.readSlice(length: min(step, rest.readableBytes)) : nil
        }
    }

    /// No head is signed, since no input was made with the secret.
    static func head(_ input: ByteInput) {
        guard case .head(let request, _) = HTTPHeadParser.parse(ByteBuffer(bytes: input.all)),
            let call = try? S3Call(request, domains: ["s3.test"])
        else { return }
        precondition(
            (try? Signature(call, keys, now: now)) == nil, "a signature without the secret")
        precondition(
            (try? LegacySignature(call, now: now)?.signer(of: call, keys)) == nil,
            "version 2 without the secret")
        if let operation = try? Operation(call), operation != .preflight {
            precondition(
                (try? keys.anonymous(at: now).authorize(operation, call)) == nil,
                "access without a key")
        }
        for operation in Operation.allCases {
            try? Features.check(operation, call)
            try? PresignedURL(verified: call).requireCover(of: operation, call)
        }
        _ = try? call.copySource()
        _ = try? call.metadata()
        let memory = TransferMemory.Share(
            of: TransferMemory(limit: 1000), for: Claimant(address: nil))
        _ = try? CheckedBody(Pieces([], step: 1), of: call, nil, limit: 100, in: memory)
        _ = Conditions(call)
        _ = try? Conditions(ofChange: call)
        _ = try? Conditions(ofSource: call)
        let range = try? call["range"].flatMap(RangeRequest.init)?.resolve(in: 100)
        precondition((range?.upperBound ?? 0) <= 100, "a range beyond the object")
    }

    /// Requires a body to have the same content however it is cut.
    private static func compareCuts(
        _ input: ByteInput, _ open: @escaping @Sendable (any RawBody) async throws -> any RawBody
    ) {
        var input = input
        let step = Int(input.byte() % 32) + 1
        let bytes = input.all
        @Sendable func content(step: Int) async throws -> [UInt8] {
            let body = try await open(Pieces(bytes, step: step))
            var content: [UInt8] = []
            while let piece = try await body.next() { content += piece.readableBytesView }
            return content
        }
        let done = DispatchSemaphore(value: 0)
        Task {
            let whole = try? await content(step: .max)
            let cut = try? await content(step: step)
            precondition(
                whole == cut && (whole?.count ?? 0) <= bytes.count,
                "the content depends on the pieces")
            done.signal()
        }
        done.wait()
    }

    static func chunks(_ input: ByteInput) {
        compareCuts(input) { ChunkedBody($0, signedAfter: nil) }
    }

    static func form(_ input: ByteInput) {
        compareCuts(input) { raw in
            let form = try await FormBody(raw, type: "multipart/form-data; boundary=b")
            let policy = try? BucketName("pics").flatMap {
                try FormPolicy(form.fields, for: $0, keys, now: now)
            }
            precondition(policy == nil, "a form without the secret")
            return form
        }
    }

    /// A setting that was accepted must be readable as it is stored.
    static func document(_ input: ByteInput) {
        guard let bucket = BucketName("pics") else { return }
        for setting in Setting.allCases {
            guard let stored = try? setting.checked(input.all, for: bucket) else { continue }
            precondition(
                (try? setting.checked(Array(stored.utf8), for: bucket)) == stored,
                "a stored setting changes")
        }
        for entry in (try? XMLTree(input.all, root: "Delete"))?.children ?? [] {
            _ = try? Conditions(ofEntry: entry)
        }
        let policy = Base64.encode(input.all)
        var form = Fields()
        form.add("policy", policy)
        form.add("awsaccesskeyid", "key")
        form.add(
            "signature",
            Base64.encode(
                HashFunction.sha1.code(for: Array(policy.utf8), key: Array("secret".utf8))))
        _ = try? FormPolicy(form, for: bucket, keys, now: now)
    }

    static func keyFile(_ input: ByteInput) {
        _ = try? Credential(accessKey: nil, secretKey: String(decoding: input.all, as: UTF8.self))
        if var editor = try? KeyFileEditor(input.all), let name = editor.keys.first?.name {
            _ = try? editor.disable(KeyChoice(name: name))
            _ = try? editor.enable(KeyChoice(name: name), now: now)
        }
        _ = try? KeyRing(json: String(decoding: input.all, as: UTF8.self)) {
            $0.count > 1 ? $0 : nil
        }
    }
}
