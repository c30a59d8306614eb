import Bytes
import Glibc
import Platform
import TestSupport
import Testing

@testable import Sockets

/// Handshakes and records between two connections of a manual loop.
@Suite struct TLSTests {
    let ours: TestAuthority
    let theirs: TestAuthority

    init() throws {
        ours = try TestAuthority("ours")
        theirs = try TestAuthority("theirs")
    }

    @Test(arguments: [TLSOptions.Version.tls12, .tls13])
    func bytesAndFilesSurviveTornReadsAndShortWrites(version: TLSOptions.Version) throws {
        let seed = Seed("torn TLS records").value
        var random = SeededGenerator(seed: seed)
        let contexts = try (
            ours.context(.client), ours.context(.server) { $0.maximumVersion = version }
        )
        let pattern = (0..<1009).map { _ in UInt8.random(in: 0...255, using: &random) }
        let content = Array(repeatElement(pattern, count: 300).joined())
        let directory = try TemporaryDirectory()
        try PosixDisk().replaceFile(directory.path + "/f", in: directory.path, with: content)
        let descriptor = unsafe open(directory.path + "/f", O_RDONLY)
        defer { withExtendedLifetime(directory) { _ = close(descriptor) } }
        for _ in 0..<2 {
            let link = TLSLink(contexts.0, contexts.1)
            link.pieceBytes = {
                Int.random(in: 1...(Bool.random(using: &random) ? 9 : 70_000), using: &random)
            }
            link.serverSocket.room = (0..<40).map { _ in
                [0, 1, 500, 40_000].randomElement(using: &random) ?? 0
            }
            link.settle()
            let client = try #require(link.client)
            let server = try #require(link.server)
            let cut = Int.random(in: 1..<content.count, using: &random)
            var unsentWhenWritten: Int?
            link.loop.perform {
                client.connection.fill(ByteBuffer(), count: Int.random(in: 1...cut, using: &random))
                server.connection.write(ByteBuffer(bytes: content[..<1]))
                server.connection.write(ByteBuffer(bytes: content[1..<cut]))
                server.connection.write(
                    file: FileSlice(
                        descriptor: descriptor, offset: UInt64(cut), length: content.count - cut,
                        owner: link))
                server.connection.whenWritten { _ in
                    unsentWhenWritten = server.connection.tls?.output.readableBytes
                }
                server.connection.closeOutput()
            }
            link.settle()
            let isWhole = client.bytes == content
            #expect(isWhole && client.hasInputEnded && unsentWhenWritten == 0, "seed \(seed)")
            #expect(link.delivers("after the half close"), "seed \(seed)")
        }
    }

    /// The socket is empty by then, so no event would bring the rest.
    @Test func inputThatOpenSSLHasBufferedArrivesWhenReadingResumes() throws {
        final class Pausing: ConnectionEvents {
            var connection: Connection?
            var bytes: [UInt8] = []
            func received(_ piece: ByteBuffer) { bytes += piece.readableBytesView }
            func filled(_ buffer: consuming ByteBuffer) { connection?.isReading = false }
            func inputClosed() {}
            func closed(_ error: SocketError?) {}
        }
        let link = TLSLink(try ours.context(.client), try ours.context(.server))
        link.settle()
        let reader = Pausing()
        reader.connection = link.server?.connection
        reader.connection?.events = reader
        reader.connection?.fill(ByteBuffer(), count: 4)
        _ = link.delivers("headrest")
        #expect(reader.bytes.isEmpty && link.serverSocket.arrivals.isEmpty)
        link.loop.perform { reader.connection?.isReading = true }
        link.settle()
        #expect(reader.bytes == Array("rest".utf8))
    }

    @Test func aChangedRecordEndsTheConnection() throws {
        let link = TLSLink(try ours.context(.client), try ours.context(.server))
        #expect(link.delivers() && link.server?.connection.isPeerVerified == true)
        #expect(!link.wire.contains(Array("secret".utf8)))
        link.server?.bytes = []
        link.loop.perform { link.client?.connection.write(ByteBuffer(string: "secret")) }
        link.loop.settle()
        var record = link.clientSocket.takeSent()
        record[7] ^= 1
        link.serverSocket.arrivals = [.bytes(record)]
        link.settle()
        #expect(link.server?.bytes == [] && link.server?.ends.first??.code == EPROTO)
    }

    @Test func aServerRefusesClientsThatItDoesNotTrust() throws {
        let server = try ours.context(.server) {
            $0.allowedNames = ["volume"]
            $0.allowedSuffix = ".ours.test"
        }
        for name in ["volume", "a.ours.test"] {
            let client = try ours.context(.client) { $0.identity = try ours.identity(name) }
            #expect(TLSLink(client, server).delivers())
        }
        let refused: [(TLSIdentity?, String)] = [
            (nil, "did not return a certificate"),
            (try theirs.identity("volume"), "not trusted"),
            (try ours.identity("volume", days: -1), "expired"),
            (try ours.identity("guest", hosts: ["volume", "a.ours.test"]), "common name"),
        ]
        for (identity, reason) in refused {
            let listener = TLSEndpoint("server", .server, policy: .required(server))
            let client = try ours.context(.client) { $0.identity = identity }
            let link = TLSLink(
                from: TLSEndpoint("client", .client, policy: .required(client)),
                to: TLSAcceptor(listener))
            #expect(!link.delivers() && link.server == nil)
            #expect(link.failure.contains("rejected our certificate"), "\(link.failure)")
            let logged = listener.statistics.lastRefusal?.reason ?? ""
            #expect(logged.contains(reason), "\(logged)")
        }
    }

    @Test func aClientVerifiesTheAuthorityAndOptionallyTheHost() throws {
        let server = try ours.context(.server) { $0.trust = .unverified }
        let strict = try ours.context(.client) { $0.verifiesHost = true }
        for (host, isNamed) in [
            ("a.test", true), ("10.0.0.1", true), ("b.test", false), ("10.0.0.2", false),
            ("node", false),
        ] {
            #expect(TLSLink(strict, server, host: host).delivers() == isNamed, "\(host)")
        }
        let lenient = TLSLink(try ours.context(.client), server, host: "b.test")
        #expect(lenient.delivers() && lenient.server?.connection.isPeerVerified == false)
        let foreign = TLSLink(try theirs.context(.client), server)
        #expect(!foreign.delivers() && foreign.failure.contains("not trusted"))
    }

    @Test func theSecondProtocolOfAPortHasItsOwnTrust() throws {
        let web = TLSEndpoint(
            "web", .server,
            policy: .required(try theirs.context(.server) { $0.trust = .unverified }))
        let raft = TLSEndpoint(
            "raft", .server,
            policy: .required(try ours.context(.server) { $0.applicationProtocol = "raft" }))
        func link(_ change: (inout TLSOptions) throws -> Void) throws -> TLSLink {
            TLSLink(
                from: TLSEndpoint(
                    "client", .client, policy: .required(try ours.context(.client, change))),
                to: TLSAcceptor(web, secondary: (raft, 0xd3)))
        }
        let member = try link { $0.applicationProtocol = "raft" }
        #expect(member.delivers() && member.server?.connection.transfer(to: raft) == true)
        #expect(
            try !link {
                $0.applicationProtocol = "raft"
                $0.identity = nil
            }.delivers())
        let browser = try link { $0.trust = .unverified }
        #expect(browser.delivers() && browser.server?.connection.transfer(to: raft) == false)

        web.apply(.plaintext)
        #expect(try !link { $0.trust = .unverified }.delivers())
        let plain = TLSLink(
            from: TLSEndpoint("client", .client), to: TLSAcceptor(web, secondary: (raft, 0xd3)))
        #expect(plain.delivers() && plain.server?.connection.transfer(to: raft) == false)
    }

    @Test func aNewPolicyAppliesToOpenConnections() throws {
        let dialer = TLSEndpoint("client", .client)
        let listener = TLSEndpoint("server", .server)
        let server = try ours.context(.server)
        let plain = TLSLink(from: dialer, to: TLSAcceptor(listener))
        #expect(plain.delivers())
        listener.apply(.optional(server))
        dialer.apply(.optional(try ours.context(.client)))
        #expect(plain.delivers() && plain.client?.outdatedCalls == 0)
        #expect(TLSStatus(of: [listener, dialer]).mode == .allow)
        #expect(listener.statistics.plaintextPeers == ["127.0.0.1": 1])

        dialer.apply(.required(try ours.context(.client)))
        let secure = TLSLink(from: dialer, to: TLSAcceptor(listener))
        #expect(secure.delivers() && plain.delivers() && plain.client?.outdatedCalls == 1)
        #expect(TLSStatus(of: [listener, dialer]).mode == .prefer)

        listener.apply(.required(try ours.context(.server)))
        #expect(secure.delivers() && !plain.delivers())
        #expect(listener.statistics.plaintextPeers == ["127.0.0.1": 0])
        let late = TLSLink(from: TLSEndpoint("client", .client), to: TLSAcceptor(listener))
        #expect(!late.delivers() && late.client?.bytes.starts(with: "HTTP/1.1 400".utf8) == true)

        listener.apply(
            .required(try ours.context(.server) { $0.trust = .authorities(theirs.file) }))
        #expect(!secure.delivers())
    }

    @Test func anOptionalCertificateCountsOnlyWhileItIsTrusted() throws {
        let listener = TLSEndpoint("server", .server)
        func trust(_ authority: TestAuthority) throws {
            let context = try ours.context(.server) {
                $0.trust = .optional(authority.file)
                $0.allowedNames = ["node"]
            }
            listener.apply(.required(context))
        }
        try trust(ours)
        let identities = [
            try ours.identity("node"), try theirs.identity("node"), try ours.identity("other"), nil,
        ]
        let links = try identities.map { identity in
            let context = try ours.context(.client) { $0.identity = identity }
            return TLSLink(
                from: TLSEndpoint("client", .client, policy: .required(context)),
                to: TLSAcceptor(listener))
        }
        #expect(links.allSatisfy { $0.delivers() })
        #expect(links.map { $0.server?.connection.isPeerVerified } == [true, false, false, false])
        try trust(theirs)
        #expect(links.allSatisfy { $0.delivers() })
        #expect(links.map { $0.server?.connection.isPeerVerified } == [false, true, false, false])
    }

    @Test func aClientNeverFallsBackToPlaintext() throws {
        for policy in [
            TLSEndpoint.Policy.required(try ours.context(.client)), .unavailable("broken"),
        ] {
            let link = TLSLink(
                from: TLSEndpoint("client", .client, policy: policy),
                to: TLSAcceptor(TLSEndpoint("server", .server)))
            link.settle()
            link.loop.advance(by: .seconds(3))
            #expect(!link.delivers() && link.dialError != nil && link.clientSocket.isClosed)
        }
    }

    @Test func stalledHandshakesAreBoundedInNumberAndTime() throws {
        let listener = TLSEndpoint("server", .server, policy: .required(try ours.context(.server)))
        let loops = Loops.manual()
        let loop = loops.next()
        let accept = TLSAcceptor(listener).securing({ _ in Issue.record("accepted") }, on: loops)
        let sockets = (0..<TLSAcceptor.handshakeLimit + 10).map { _ in ScriptedSocket() }
        for socket in sockets { loop.open(socket, accept) }
        #expect(sockets.map(\.isClosed) == sockets.indices.map { $0 < 10 })
        // A client that drips bytes gets no more time than a silent one.
        let dripping = sockets.suffix(20)
        for socket in dripping { socket.arrivals = [.bytes([0x16, 3, 1, 1, 0])] }
        loop.turn()
        // Each got as far as its first byte, and one turn reads those of eight.
        #expect(dripping.count { $0.arrivals.count == 1 } == 8)
        loop.advance(by: TLSAcceptor.handshakeTimeout - .seconds(1))
        for socket in dripping { socket.arrivals.append(.bytes([1])) }
        loop.settle()
        #expect(sockets.count(where: \.isClosed) == 10)
        loop.advance(by: .seconds(1))
        loop.settle()
        #expect(sockets.count(where: \.isClosed) == sockets.count)
        #expect(listener.statistics.refusals == UInt64(sockets.count))
    }

    @Test func unusableFilesAreNamed() throws {
        let one = try ours.identity("one")
        let other = try ours.identity("other")
        let cut = PEMFile(name: "cut.crt", bytes: ours.file.bytes + theirs.file.bytes.prefix(200))
        let cases: [(TLSIdentity, PEMFile, String)] = [
            (
                TLSIdentity(chain: one.chain, key: other.key), ours.file,
                "other.key is not the key of one.crt"
            ),
            (
                TLSIdentity(chain: one.chain, key: one.chain), ours.file,
                "one.crt holds no unencrypted"
            ),
            (one, PEMFile(name: "empty.crt", bytes: []), "empty.crt holds no PEM certificate"),
            (one, cut, "cut.crt holds a damaged certificate"),
        ]
        for (identity, authorities, text) in cases {
            let error = #expect(throws: TLSError.self) {
                try TLSContext(
                    TLSOptions(side: .server, identity: identity, trust: .authorities(authorities)))
            }
            #expect(error?.description.hasPrefix(text) == true)
        }
    }

    @Test func theIssuerCountsForTheExpiry() throws {
        let early = try ours.context(.server)
        let late = try ours.context(.server) { $0.identity = try ours.identity("node", days: 90) }
        #expect(
            early.firstToExpire?.commonName == "node" && late.firstToExpire?.commonName == "ours")
    }
}
