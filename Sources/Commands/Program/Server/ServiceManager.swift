import CommandSupport
import Glibc

/// Sends state notifications to systemd, for services with `Type=notify`.
enum ServiceManager {
    /// Reports that the server is serving requests.
    static func ready() { tell("READY=1") }

    /// Reports that the server is shutting down.
    static func stopping() { tell("STOPPING=1") }

    /// Sets the line that `systemctl status` shows; an empty one removes it.
    static func status(_ line: String) { tell("STATUS=\(Terminal.line(line))") }

    private static func tell(_ state: String) {
        guard let name = unsafe getenv("NOTIFY_SOCKET") else { return }
        var path = unsafe Array(String(cString: name).utf8)
        var address = sockaddr_un()
        guard path.count > 1, path.count < MemoryLayout.size(ofValue: address.sun_path) else {
            return
        }
        // A leading `@` denotes a socket in Linux's abstract namespace.
        if path[0] == UInt8(ascii: "@") { path[0] = 0 }
        address.sun_family = sa_family_t(AF_UNIX)
        unsafe withUnsafeMutableBytes(of: &address.sun_path) { unsafe $0.copyBytes(from: path) }
        let socket = socket(AF_UNIX, Int32(SOCK_DGRAM.rawValue) | Int32(SOCK_CLOEXEC.rawValue), 0)
        guard socket >= 0 else { return }
        defer { close(socket) }
        let length = socklen_t(MemoryLayout<sa_family_t>.size + path.count)
        let text = Array(state.utf8)
        // Notification is best effort, so errors are ignored.
        _ = unsafe withUnsafePointer(to: &address) { address in
            unsafe address.withMemoryRebound(to: sockaddr.self, capacity: 1) {
                unsafe sendto(socket, text, text.count, 0, $0, length)
            }
        }
    }
}
