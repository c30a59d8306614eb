import CommandSupport
@testable import ClusterClient
import Foundation
import Testing

@testable import Program

@Suite("Names and settings that must be read safely")
struct InputParsingTests {
    @Test(arguments: [
        ("inline; filename*=utf-8''..%2F%CC%88up", "\u{308}up"),
        ("inline; filename=\"a\u{600}/b\"", "b"),
        ("inline; filename*=utf-8''a%1B%5B2J%0Ab%C2%9B", "a_[2J_b_"),
    ]) func aDownloadedNameIsOnePlainComponent(header: String, name: String) {
        #expect(DispositionName.parse(header) == name)
    }

    @Test func aPipeIsReadToItsEndAndRemembered() throws {
        let pipe = Pipe()
        try pipe.fileHandleForWriting.write(contentsOf: Data("whiteList=10.0.0.1\n".utf8))
        try pipe.fileHandleForWriting.close()
        let path = "/dev/fd/\(pipe.fileHandleForReading.fileDescriptor)"
        for _ in 0..<2 { #expect(try SettingsText.read(path) == "whiteList=10.0.0.1\n") }
        withExtendedLifetime(pipe) {}
    }

    @Test func anEmptyAddressIsNotEveryAddress() throws {
        let command = try Line.read(
            ServerCommand.self, ["server", "-ip=127.0.0.1", "-ip.bind=", "-metricsIp="])
        let settings = try ProcessSettings(command.process)
        #expect([settings.bind, settings.metrics.host] == ["127.0.0.1", "127.0.0.1"])
    }
}
