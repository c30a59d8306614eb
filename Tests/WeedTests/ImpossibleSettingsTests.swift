import CommandSupport
import Flags
import Testing

@testable import Program

/// A setting that can never work is refused, with the form that would.
@Suite struct ImpossibleSettingsTests {
    /// Returns what a command says, which `weed config` must say of a server too.
    private func message(_ line: String) -> String {
        let words = line.split(separator: "|" as Character).map(String.init)
        let message = Line.message(words)
        if ["server", "master", "volume", "s3"].contains(words[0]), words[1].hasPrefix("-") {
            #expect(Line.message(["config"] + words) == message)
        }
        return message
    }

    @Test(arguments: [
        ".s3.example.org", "*.s3.example.org", "s3.example.org:8333", "https://s3.example.org/",
        "s3.example.org.", "a.test,http://*.s3.example.org:80",
    ])
    func aDomainIsWrittenAlone(value: String) {
        #expect(message("s3|-domainName=\(value)").hasSuffix("alone, as s3.example.org"))
    }

    @Test(arguments: [
        ("server|-dir=a|-dir|b", "-dir=a,b"), ("volume|-mserver=a:1|-master=b:1", "=a:1,b:1"),
        ("master|-peers=a:1|-peers=b:1", "-peers=a:1,b:1"),
        ("master|-whiteList=::1|-whiteList=::2", "=::1,::2"),
        ("master|-trustedProxies=::1|-trustedProxies=::2", "=::1,::2"),
        ("s3|-domainName=a|-domainName=b", "=a,b"),
        ("s3|-allowedOrigins=http://a|-allowedOrigins=http://b", "=http://a,http://b"),
        ("volume|-dir=a,b|-max=1|-max=2", "-max=1,2"),
        ("server|-dir=a,b|-volume.disk=hdd|-volume.disk=ssd", "=hdd,ssd"),
        ("volume|-dir=a,b|-minFreeSpace=1|-minFreeSpace=2", "=1,2"),
        ("server|-eachDisk|-volume.publicUrl=a:1|-volume.publicUrl=b:1", "=a:1,b:1"),
        ("status|-master=a:1|-server=b:1", "=a:1,b:1"), ("compact|-dir=a|-dir=b", "-dir=a,b"),
        ("volume|vacuum|-volumeId=1|-volumeId=2", "-volumeId=1,2"),
        ("key|delete|a|-master=a:1|-master=b:1", "=a:1,b:1"),
    ])
    func aListIsGivenOnce(line: String, form: String) {
        let message = message(line)
        #expect(message.contains("more than once") && message.hasSuffix(form))
    }

    @Test func aListIsSetOnceInAnOptionsFile() {
        let sources = FlagSources(variable: { _ in nil }, text: { _ in "dir=a\ndir=b\n" })
        let error = #expect(throws: UsageError.self) {
            try Weed.command.read(["volume", "-options=o.conf"], sources: sources)
        }
        #expect(error?.message.hasSuffix("-dir=a,b") == true)
    }

    @Test(arguments: [
        ("master|-ip=$(POD).weed", "filled in"), ("master|-ip=m1:9333", "write -ip=m1"),
        ("master|-ip=a,b", "not a host"), ("master|-ip.bind=0.0.0.0:80", "write -ip.bind=0.0.0.0"),
        ("master|-metricsIp=http://a", "write -metricsIp=a"),
        ("server|-s3|-s3.ip.bind=10.0.0.0/8", "not a host"),
        ("master|-peers=$M1:9333", "filled in"), ("volume|-master=<host>:9333", "filled in"),
        ("volume|-master=a;b:9333", "no valid host"), ("volume|-rack=$(ZONE)", "filled in"),
        ("volume|-dataCenter=\"dc1\"", "quotes"), ("volume|-hostId=node\n", "line break"),
        ("volume|-id= a", "space"), ("volume|-disk={{ type }}", "filled in"),
        ("volume|-dir=a,b|-disk=,ssd", "hdd,ssd"), ("volume|-dir=a,b|-max=5,", "empty item"),
        ("volume|-publicUrl=https://${HOST}/a", "filled in"),
        ("volume|-publicUrl=a:80800", "no valid host"),
        ("volume|-publicUrl=a:1,b:1", "no valid host"),
        ("master|-metrics.address=$PUSH", "filled in"), ("master|-metricsPort=9333", "same port"),
        ("volume|-metricsPort=18080", "same port"), ("s3|-domainName=a.org b.org", "commas"),
        ("s3|-allowedOrigins=https://.example.org", "no valid host"),
        ("s3|-console.endpoint=https://.example.org", "no valid host"),
        ("s3|-domainName=10.0.0.1", "s3.example.org"), ("s3|-domainName=$(DOMAIN)", "filled in"),
    ])
    func aValueIsRefused(line: String, reason: String) { #expect(message(line).contains(reason)) }

    @Test(arguments: [
        "volume|-dir=a|-dir=a", "volume|-port=1|-port=2", "volume|-dir=a|-max=1|-max=2",
        "volume|-rack=row 1|-publicUrl=/files", "volume|-publicUrl=//[fd00::1]:80/a",
        "volume|-publicUrl=fd00::1", "master|-ip=weed_1.lan.|-ip.bind=::",
        "master|-metricsIp=127.0.0.2|-metricsPort=9333|-ip=127.0.0.1",
    ])
    func whatCanWorkIsAccepted(line: String) { #expect(message(line) == "accepted") }

    @Test func aGatewayFlagWithoutAGatewayIsNamed() throws {
        #expect(try Line.notes(["server", "-s3.port=1"]) == ["-s3.port has no effect without -s3"])
    }

    @Test(arguments: [
        ("Europe/Berln", false), ("CEST", false), ("Europe", false), ("UTC", true), ("CET-1", true),
        ("CET-1CEST,M3.5.0,M10.5.0/3", true), ("<+0330>-3:30", true), ("/etc/passwd", false),
    ])
    func aZoneMustExist(zone: String, isKnown: Bool) {
        #expect(LocalZone.isKnown(zone, in: "/usr/share/zoneinfo") == isKnown)
    }
}
