import Digests
import Testing

@testable import Access

@Suite struct TokenKeysTests {
    private let keys = TokenKeys(key: "secret", lifetime: 10)
    private let file = "3,01637037d6"

    private func token(
        _ claims: String, key: String = "secret", algorithm: String = "HS256",
        function: HashFunction = .sha256
    ) -> String {
        let signed = [#"{"typ":"JWT","alg":"\#(algorithm)"}"#, claims]
            .map { Base64.encodeURL(Array($0.utf8)) }.joined(separator: ".")
        let signature = function.code(for: Array(signed.utf8), key: Array(key.utf8))
        return signed + "." + Base64.encodeURL(signature)
    }

    private func refusal(_ token: String?, by keys: TokenKeys? = nil, now: Double = 999)
        -> TokenError?
    {
        do {
            _ = try (keys ?? self.keys).verify(token, for: "/\(file)", now: now)
            return nil
        } catch {
            return error
        }
    }

    @Test func eachRefusalHasItsReason() {
        let claims = #"{"fid":"3,01637037d6","exp":1000,"nbf":990,"other":[1]}"#
        #expect(refusal(token(claims)) == nil)
        #expect(refusal(token(claims, algorithm: "HS384", function: .sha384)) == nil)
        #expect(refusal(token(claims, algorithm: "HS512", function: .sha512)) == nil)
        #expect(refusal(token(claims), now: 1000) == .expired(seconds: 0))
        #expect(refusal(token(claims), now: 980) == .early(seconds: 10))
        #expect(refusal(nil) == .missing && refusal("a.b") == .malformed)
        #expect(refusal(token("[]")) == .malformed && refusal(token("{}")) == .otherFile)
        #expect(refusal(token(#"{"fid":"3,01637037d6_1"}"#)) == .otherFile)
        #expect(refusal(token(claims, key: "other")) == .signature)
        #expect(refusal(token(claims, algorithm: "none")) == .algorithm)
        #expect(refusal(token(claims, algorithm: "HS512")) == .algorithm)
        #expect(refusal(String(token(claims).dropLast(43))) == .algorithm)
        #expect(refusal(token(#"{"exp":-1e308}"#))?.description.contains("expired") == true)
    }

    @Test func issuedTokensExpireAndNameTheirBearer() throws {
        let issued = keys.sign(file, now: 100)
        #expect(refusal(issued, now: 109) == nil && refusal(issued, now: 110) != nil)
        #expect(refusal(TokenKeys(key: "secret", lifetime: 0).sign(file), now: 1e12) == nil)
        #expect(try keys.verify(issued, for: file, now: 100) == .client)
        #expect(try keys.verify(keys.sign(file, for: .server), for: file) == .server)
        for text in ["3", "", "3,", #"3,01","weed_server":true,"x":""#] {
            #expect(keys.sign(text) == nil)
        }
        #expect(TokenKeys().sign(file) == nil)
    }

    @Test func aTokenCoversOnlyTheIdsThatItWasIssuedFor() {
        let suffixes = [
            "", "_0", "_1", "_2.jpg", "_3", "_7", "_18446744073709551616", "_1_2", "_x",
        ]
        func covered(_ token: String?) -> [String] {
            suffixes.filter { (try? keys.verify(token, for: "/" + file + $0, now: 100)) != nil }
        }
        #expect(covered(keys.sign(file, now: 100)) == ["", "_0"])
        #expect(covered(keys.sign(file, count: 3, now: 100)) == ["", "_0", "_1", "_2.jpg"])
        #expect(covered(keys.sign(file + "_7", now: 100)) == ["_7"])
        #expect(covered(token(#"{"fid":"3,01637037d6"}"#)) == suffixes)
    }

    @Test func neighbouringStepsOfARotationAcceptEachOther() {
        let steps = [
            TokenKeys(key: "old", lifetime: 0),
            TokenKeys(key: "old", accepted: ["new"], lifetime: 0),
            TokenKeys(key: "new", accepted: ["old"], lifetime: 0),
            TokenKeys(key: "new", lifetime: 0),
        ]
        for (one, next) in zip(steps, steps.dropFirst()) {
            #expect(refusal(one.sign(file), by: next) == nil)
            #expect(refusal(next.sign(file), by: one) == nil)
        }
        #expect(refusal(steps[0].sign(file), by: steps[3]) == .signature)
    }

    @Test(arguments: [
        "/3,01637037d6", "/3,01637037d6_2.jpg", "/3%2C01637037d6", "/3/01637037d6_1/name.jpg",
        "3,01637037d6",
    ]) func everyFormOfAPathHasOneSubject(path: String) {
        #expect(TokenKeys.parts(of: path).subject == file)
    }

    @Test func keysAreNotPrinted() {
        var policy = AccessPolicy()
        policy.writeTokens = keys
        #expect(!"\(policy)".contains("115, 101"))
    }
}
