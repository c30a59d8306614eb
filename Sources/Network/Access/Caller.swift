public import Sockets

/// The identity of a request's sender.
public struct Caller: Sendable, Hashable {
    /// Why an HTTP request may come from a client other than the machine at its address.
    package enum Doubt: Sendable, Hashable {
        /// A proxy that is not trusted has forwarded the request.
        case proxy
        /// A web page or a link has caused the request.
        case webPage
        /// The request's `Host` header is not among the server's ``HostNames``.
        case foreignHost(String)
    }

    /// The numeric address of the TCP peer, without the port.
    public let address: String
    /// The same address in binary form, or `nil` if it is unknown.
    let ip: IPAddress?
    /// Whether the caller presented a certificate issued by a configured CA.
    public var hasCertificate: Bool
    /// Whether the caller claims to forward a client's request; the claim is not verified.
    public var isForwarded = false
    /// What keeps the request from having the rights of its address and certificate.
    package var doubt: Doubt?
    /// Whether the request is refused even where everyone is admitted, as a page that administers is.
    package var isBarred = false

    /// Creates a caller with the given address.
    public init(_ address: String, hasCertificate: Bool = false) {
        self.init(address, ip: IPAddress(address), hasCertificate: hasCertificate)
    }

    /// Creates a caller from both forms of a connection's address, which avoids parsing the text.
    public init(_ address: String, ip: IPAddress?, hasCertificate: Bool) {
        self.address = address
        self.ip = ip
        self.hasCertificate = hasCertificate
    }

    /// The sender's machine, without what only one of its requests has.
    var machine: Caller { Caller(address, ip: ip, hasCertificate: hasCertificate) }
}
