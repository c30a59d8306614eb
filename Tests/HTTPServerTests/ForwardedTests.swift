import Sockets
import Testing

@testable import HTTPServer

/// Which client a trusted proxy's `Forwarded` header names, alone or beside `X-Forwarded-For`.
@Suite struct ForwardedTests {
    private static let cases: [(String, String?, String?)] = [
        ("for=192.0.2.7;proto=https", nil, "192.0.2.7"),
        (#"for=10.9.9.9, For="[2001:db8::1]:4711", for=10.0.0.6"#, nil, "2001:db8::1"),
        (#"for="10.9.9.9, for=192.0.2.7"#, nil, "192.0.2.7"),
        (#"for=192.0.2.7;host="a,for=10.9.9.9;b""#, nil, "192.0.2.7"),
        ("for=_hidden", nil, "unknown"), ("proto=https", nil, nil),
        ("for=192.0.2.7", "192.0.2.7", "192.0.2.7"), ("for=10.0.0.6", "192.0.2.7", "192.0.2.7"),
        ("for=192.0.2.7", "10.9.9.9", "unknown"), ("for=10.9.9.9", "192.0.2.7", "unknown"),
    ]

    @Test(arguments: cases) func aClientCannotChooseItsAddress(
        _ forwarded: String, _ usual: String?, _ address: String?
    ) throws {
        let proxies = TrustedProxies([try #require(IPNetwork("10.0.0.0/24"))])
        let proxy = TrustedProxies.Client(address: "10.0.0.5", ip: IPAddress("10.0.0.5"))
        #expect(
            proxies.client(forwardedFor: usual, forwarded: forwarded, from: proxy)?.address
                == address)
    }

    @Test(arguments: [
        ("192.0.2.7", "192.0.2.7"), ("10.0.0.6", "192.0.2.7"), ("192.0.2.8", "unknown"),
    ])
    func aClientCannotContradictTheRealAddress(_ realIP: String, _ address: String) throws {
        let proxies = TrustedProxies([try #require(IPNetwork("10.0.0.0/24"))])
        let proxy = TrustedProxies.Client(address: "10.0.0.5", ip: IPAddress("10.0.0.5"))
        let client = proxies.client(
            forwardedFor: "192.0.2.7", forwarded: nil, realIP: realIP, from: proxy)
        #expect(client?.address == address)
    }
}
