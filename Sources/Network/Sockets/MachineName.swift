import Glibc

/// The names that this machine has for itself.
package enum MachineName {
    /// The name that `hostname` prints.
    package static var plain: String? {
        var name = [CChar](repeating: 0, count: 256)
        guard unsafe gethostname(&name, name.count - 1) == 0 else { return nil }
        return String(
            decoding: name.prefix { $0 != 0 }.map(UInt8.init(bitPattern:)), as: UTF8.self)
    }

    /// The first label of ``plain``.
    package static var short: String? { plain?.split(separator: ".").first.map(String.init) }

    /// Returns the name that `hostname -f` prints, which may take a blocking DNS lookup.
    package static func lookUpFull() -> String? {
        var hints = unsafe addrinfo()
        unsafe hints.ai_flags = AI_CANONNAME
        var list: UnsafeMutablePointer<addrinfo>?
        guard let plain, unsafe getaddrinfo(plain, nil, &hints, &list) == 0 else { return nil }
        defer { unsafe freeaddrinfo(list) }
        return unsafe list?.pointee.ai_canonname.map { unsafe String(cString: $0) }
    }
}
