import Access
import Sockets
import Testing

@testable import Volume

/// Who may read a deleted file with `?readDeleted=true`.
@Suite struct DeletedFileReadersTests {
    private let file = "/3,01637037d6"

    private func withDeletedFile(
        _ readers: DeletedFileReaders?, _ body: (ServiceFixture) async throws -> Void
    ) async throws {
        try await ServiceFixture.run({
            $0.publicPort = 0
            if let readers { $0.deletedFileReaders = readers }
        }) {
            server async throws in
            #expect(try await server.post(file, [65]).status == 201)
            #expect(try await server.post("/3,02637037d6", [66]).status == 201)
            #expect(try await server.send("DELETE", file).status == 202)
            try await body(server)
        }
    }

    private func publicStatus(_ server: ServiceFixture, _ path: String) async throws -> Int {
        let port = Int(server.service.publicURL.split(separator: ":").last ?? "") ?? 0
        let connection = try await TestConnection(port: port)
        try await connection.send(
            Array("GET \(path) HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n".utf8))
        return try await connection.response().status
    }

    @Test(arguments: [(DeletedFileReaders.anyone, 200), (.writers, 404)])
    func thePublicPortFollowsTheSetting(_ readers: DeletedFileReaders, _ status: Int) async throws {
        try await withDeletedFile(readers) { server async throws in
            for query in ["readDeleted=true", "a=b&read%44eleted=tru%65", "readDeleted=true&dl=1"] {
                #expect(try await publicStatus(server, "\(file)?\(query)") == status, "\(query)")
            }
            #expect(try await publicStatus(server, "/3,02637037d6?readDeleted=true") == 200)
            #expect(try await server.send("GET", "\(file)?readDeleted=true").text == "A")
        }
    }

    @Test func anUnlistedCallerReadsOnlyExistingFilesOnTheMainPort() async throws {
        try await withDeletedFile(nil) { server async throws in
            let access = server.service.configuration.access
            access.replace(
                with: AccessPolicy(whiteList: [IPNetwork("10.0.0.0/8")].compactMap(\.self)))
            #expect(try await server.send("GET", "\(file)?readDeleted=true").status == 404)
            #expect(try await server.send("HEAD", "\(file)?readDeleted=true").status == 404)
            #expect(try await server.send("GET", "/3,02637037d6?readDeleted=true").text == "B")
        }
    }
}
