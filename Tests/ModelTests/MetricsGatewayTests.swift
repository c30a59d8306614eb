import Model
import Testing

@Suite struct MetricsGatewayTests {
    @Test(arguments: [
        ("gw:9091", "gw:9091"), ("http://gw:9091/", "gw:9091"), ("gw", "gw:80"),
        ("HTTPS://gw/push/", "https://gw:443/push"), ("[::1]/a/b", "[::1]:80/a/b"),
    ])
    func anAddressSurvivesItsAnnouncement(_ typed: String, _ announced: String) throws {
        let gateway = try #require(MetricsGateway(address: typed, intervalSeconds: 15))
        #expect(gateway.url == announced)
        #expect(MetricsGateway(address: gateway.url, intervalSeconds: 15) == gateway)
    }

    @Test(arguments: [
        "", "ftp://gw:21", "gw:0", "user:secret@gw:1", "gw:1/a b", "gw:1/?x", "http://",
    ])
    func anythingElseIsRefused(_ typed: String) {
        #expect(MetricsGateway(address: typed, intervalSeconds: 15) == nil)
    }
}
