import Digests

/// Digests for comparing content.
public enum Digest {
    /// SHA-256 as lower-case hex.
    public static func sha256(_ bytes: [UInt8]) -> String {
        var text = ""
        for byte in HashFunction.sha256.digest(bytes) {
            let hex = String(byte, radix: 16)
            text += byte < 16 ? "0" + hex : hex
        }
        return text
    }

    /// MD5 as base64, the form of `Content-MD5`.
    public static func md5Base64(_ bytes: [UInt8]) -> String {
        Base64.encode(HashFunction.md5.digest(bytes))
    }
}
