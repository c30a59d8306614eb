import Access
import Digests

/// The tokens and paths that clients send.
enum TokenTargets {
    static let all = [FuzzTarget(name: "token", run: token)]

    private static let key = "not in the seeds"
    private static let keys = TokenKeys(key: key, accepted: ["previous"], lifetime: 10)

    /// The input is a path, a header and claims, one on each line.
    static func token(_ input: ByteInput) {
        let lines = input.all.split(separator: 0x0a, omittingEmptySubsequences: false).map {
            Array($0)
        }
        let path = String(decoding: lines[0], as: UTF8.self)
        precondition(!isValid(path, for: "3,01637037d6"), "a token was forged")
        if let own = keys.sign(path, now: 1000) {
            precondition(isValid(own, for: path), "an issued token is refused")
        }
        guard lines.count > 2 else { return }
        // Header and claims are parsed only behind a valid signature.
        let signed = Base64.encodeURL(lines[1]) + "." + Base64.encodeURL(lines[2])
        func token(key: String) -> String {
            let signature = HashFunction.sha256.code(for: Array(signed.utf8), key: Array(key.utf8))
            return signed + "." + Base64.encodeURL(signature)
        }
        _ = isValid(token(key: key), for: path)
        precondition(!isValid(token(key: "another"), for: path), "another key's token is valid")
    }

    private static func isValid(_ token: String, for path: String) -> Bool {
        do {
            _ = try keys.verify(token, for: path, now: 1000)
            return true
        } catch {
            precondition(!error.description.isEmpty, "a refusal has no reason")
            return false
        }
    }
}
