import Access
import Foundation
import Model
import Security
import Testing

@testable import Flags
@testable import Program

@Suite("Command line: security files and peers")
struct SettingsSourceTests {
    @Test func aKeyIsRemovedOnlyOnPurpose() throws {
        func file(_ text: String) throws -> SecuritySettings {
            try SecuritySettings(text: text, path: "s.toml")
        }
        let access = try AccessSettings(
            ProcessFlags(FlagReader([])), ownAddress: "", security: file("jwt.signing.key = 'k'"))
        for text in ["", "jwt.signing.kye = 'k'", "jwt.signing = {key = '', enforce = true}"] {
            #expect(throws: SecurityError.self) { _ = try access.prepare(file(text)) }
        }
        #expect(access.control.policy.writeTokens.isRequired)
        try access.prepare(file("jwt.signing.key = ''"))()
        #expect(!access.control.policy.hasKeys)
        #expect(
            access.warnings(try file("guard.colour = 'red'"))
                == ["s.toml:1: guard.colour is not a known setting, and is ignored"])
    }

    @Test func configDirectoryIsTakenOutOfAnyCommandLine() throws {
        for line in ["-config_dir=/a master -v=1", "master --config_dir /a -v=1"] {
            let found = try SecurityFile.configDirectory(in: line.components(separatedBy: " "))
            #expect(found.directory == "/a" && found.rest == ["master", "-v=1"])
        }
        let operand = ["upload", "--", "-config_dir=/a"]
        #expect(try SecurityFile.configDirectory(in: operand).rest == operand)
    }

    @Test("masters may have any port for gRPC, which the others are told with -peers")
    func grpcPort() throws {
        let master = try Line.read(
            MasterCommand.self,
            ["master", "-port.grpc=19999", "-peers=a:9333.19999,b:9333,c:9333.19333"]
        ).settings().1
        #expect(master.ports.grpc == 19_999)
        #expect(master.peersWithCustomGRPCPort.map(\.long) == ["a:9333.19999"])
    }
}
