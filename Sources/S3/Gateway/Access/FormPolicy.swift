import Digests
import Model
import S3Client

/// The signed conditions under which a form may upload a file, once the form has met them.
struct FormPolicy {
    /// The fields that need no condition.
    private static let exempt: Set = ["awsaccesskeyid", "signature", "x-amz-signature", "policy"]

    let identity: Identity
    /// The sizes that the file may have.
    private(set) var lengths = 0...CallContext.contentLimit

    /// Verifies a form at the Unix second `now`, and returns `nil` if it has no signature.
    init?(_ form: Fields, for bucket: BucketName, _ keys: KeyRing, now: Int64) throws {
        guard form.items.contains(where: { Self.exempt.contains($0.name) }) else { return nil }
        identity = try Self.signer(of: form, keys)
        guard
            let bytes = Base64.decode(form["policy"] ?? ""),
            let policy = JSON.policy(Self.unescapingDollars(bytes)),
            let expiry = policy["expiration"]?.text.flatMap(Timestamp.init(iso8601:)),
            let conditions = policy["conditions"]?.oneOrMore
        else {
            throw Self.invalid(
                "it must be JSON in Base64, with conditions and an expiration such as 2026-01-02T15:04:05Z"
            )
        }
        guard now < expiry.seconds else {
            throw S3Error(.accessDenied, verbatim: "Invalid according to Policy: Policy expired.")
        }
        var covered = Self.exempt
        for condition in conditions {
            for (name, wanted, isPrefix) in try requirements(of: condition) {
                let value = name == "bucket" ? bucket.description : form[name] ?? ""
                // A browser takes the last of several types.
                let values =
                    name == "content-type" ? [value] + value.listItems.map(String.init) : [value]
                guard
                    isPrefix
                        ? values.allSatisfy({ $0.utf8.starts(with: wanted.utf8) })
                        : value.isExactly(wanted)
                else {
                    throw S3Error(
                        .accessDenied,
                        "the field \(name.debugDescription) does not meet the form's policy")
                }
                covered.insert(name)
            }
        }
        // A field without a condition would let the holder of the form choose it, as a header or a key.
        for name in form.items.map(\.name) + ["bucket"]
        where !covered.contains(name) && !name.hasPrefix("x-ignore-") {
            throw S3Error(
                .accessDenied,
                "the form's policy has no condition for the field \(name.debugDescription)")
        }
    }

    /// Verifies the signature of the policy, in version 4 or 2.
    private static func signer(of form: Fields, _ keys: KeyRing) throws -> Identity {
        guard let policy = form["policy"] else {
            throw S3Error(.invalidArgument, "a signed form needs the field policy")
        }
        if let claim = try SignatureClaim(parameters: { form[$0.lowercased()] }) {
            let (identity, key) = try claim.signer(in: keys)
            if areEqual(Array(key.sign(bytes: Array(policy.utf8)).utf8), claim.signature) {
                return identity
            }
        } else if let accessKey = form["awsaccesskeyid"], let signature = form["signature"] {
            if let owner = try keys.owner(of: accessKey, ifSigned: policy, as: signature) {
                return owner
            }
        } else {
            throw S3Error(
                .invalidArgument,
                "a form with a policy needs the fields of a signature before its file")
        }
        throw S3Error(
            .signatureDoesNotMatch,
            "the form's signature is not that of its policy: check the secret key")
    }

    /// Returns what a condition asks of fields, or narrows ``lengths``.
    ///
    /// It has one of the forms `{"acl": "private"}`, `["eq", "$key", "a"]`, `["starts-with", "$key", "a/"]`
    /// and `["content-length-range", 1, 1000]`.
    private mutating func requirements(of condition: JSON) throws -> [(
        name: String, value: String, isPrefix: Bool
    )] {
        if let fields = condition.members, !fields.isEmpty,
            case let exact = fields.compactMapValues(\.scalarText), exact.count == fields.count
        {
            return exact.map { ($0.lowercased(), $1, false) }
        }
        let words = condition.oneOrMore.compactMap(\.scalarText)
        switch words.count == 3 ? words[0].lowercased() : "" {
        case "content-length-range":
            guard let least = UInt64(words[1]), let most = UInt64(words[2]), least <= most,
                lengths.overlaps(least...most)
            else { break }
            lengths = lengths.clamped(to: least...most)
            return []
        case let kind where ["eq", "starts-with"].contains(kind) && words[1].hasPrefix("$"):
            return [(words[1].dropFirst().lowercased(), words[2], kind != "eq")]
        default: break
        }
        throw Self.invalid(
            "each condition must be a field with its value, eq, starts-with, or a content-length-range up to 5 GiB"
        )
    }

    /// Turns `\$` into `$`, which is the one escape that policies have, and JSON lacks.
    private static func unescapingDollars(_ bytes: [UInt8]) -> [UInt8] {
        var isEscaped = false
        return bytes.reduce(into: []) { text, byte in
            if isEscaped, byte == UInt8(ascii: "$") { text.removeLast() }
            isEscaped = !isEscaped && byte == UInt8(ascii: "\\")
            text.append(byte)
        }
    }

    private static func invalid(_ reason: String) -> S3Error {
        S3Error(.invalidPolicyDocument, "the form's policy is invalid: \(reason)")
    }
}
