import Glibc
import Testing

@testable import Sockets

@Suite struct PacingTests {
    /// The congestion control of a socket; what it was when it cannot be set to `wanted`.
    private func control(_ socket: CInt, wanted: String? = nil) -> String {
        if let wanted {
            _ = unsafe setsockopt(
                socket, CInt(IPPROTO_TCP), TCP_CONGESTION, wanted, socklen_t(wanted.utf8.count))
        }
        var name = [CChar](repeating: 0, count: 16)
        var length = socklen_t(name.count)
        _ = unsafe getsockopt(socket, CInt(IPPROTO_TCP), TCP_CONGESTION, &name, &length)
        return String(decoding: name.prefix { $0 != 0 }.map(UInt8.init(bitPattern:)), as: UTF8.self)
    }

    private func makeSocket() -> CInt { socket(AF_INET, CInt(SOCK_STREAM.rawValue), 0) }

    private static var hasBBR: Bool {
        let tests = PacingTests()
        let socket = tests.makeSocket()
        defer { close(socket) }
        return tests.control(socket, wanted: "bbr") == "bbr"
    }

    @Test(.enabled(if: hasBBR, "it needs a kernel with BBR congestion control"))
    func aListenerThatPacesStopsAndOthersGoOn() throws {
        let listener = makeSocket()
        let remote = makeSocket()
        defer {
            close(listener)
            close(remote)
        }
        try #require(control(listener, wanted: "bbr") == "bbr")
        let pacing = try #require(Pacing.stop(on: listener))
        #expect(control(listener) == "reno")
        _ = control(remote, wanted: "reno")
        pacing.resume(on: remote)
        #expect(control(remote) == "bbr")
    }

    @Test func otherControlsStay() {
        let listener = makeSocket()
        defer { close(listener) }
        #expect(control(listener, wanted: "reno") == "reno")
        #expect(Pacing.stop(on: listener) == nil)
        #expect(control(listener) == "reno")
    }
}
