import Bytes
import Model
import Sockets

/// A gRPC connection to another server, confined to its event loop.
final class RPCClientConnection: HTTP2Connection {
    /// The value of the `:authority` header.
    let authority: String
    let peer: DialedPeer
    private var channel: ClientChannel?
    private var isRetired = false
    /// The error message for calls that are in flight when the connection closes.
    private(set) var lossReason = "the connection was lost"
    private var hasReceived = false

    init(
        _ connection: Connection, to address: PeerAddress, silence: KeepaliveSettings,
        _ channel: ClientChannel
    ) {
        authority = address.grpc
        peer = DialedPeer(connection, host: address.host, name: address.http)
        self.channel = channel
        super.init(connection, isServer: false, silence: silence)
        peer.watchName(on: loop) { [weak self] in
            self?.streams.isEmpty == false
        } moved: { [weak self] in
            self?.moved()
        } doubted: { [weak self] in
            self?.closeIfSilent(
                for: RPCSettings.probeTime,
                reason: "it does not respond, and its name has a new address")
        }
    }

    override func received(_ bytes: ByteBuffer) {
        if !hasReceived, bytes.readableBytesView.starts(with: "HTTP/1.".utf8) {
            lossReason =
                bytes.readableBytesView.contains("requires TLS".utf8)
                ? "the server requires TLS: set grpc.ca and a certificate in security.toml"
                : "the peer answered with HTTP/1: is this the gRPC port?"
        }
        hasReceived = true
        peer.noteInput()
        super.received(bytes)
    }

    override func closed(_ error: SocketError?) {
        if let error, error.isHandshakeFailure { lossReason = "\(error)" }
        super.closed(error)
    }

    override func outdated() { replace(because: RPCError.outdatedTLS) }

    /// Handles a name that no longer has this connection's address.
    ///
    /// A confirmed server is kept for as long as it answers, because the name may be wrong or lead
    /// to a clone. Any other server is dialed again.
    private func moved() {
        let reason = "its name has another address now"
        if !peer.isConfirmed {
            peer.stopWatching()
            replace(because: RPCError(code: .unavailable, message: reason))
        }
        closeIfSilent(for: RPCSettings.movedProbeTime, reason: reason)
    }

    private func closeIfSilent(for limit: Duration, reason: String) {
        probe(within: limit) { [self] isAlive in
            guard !isAlive else { return }
            lossReason = reason
            connection.close()
        }
    }

    /// Retires the connection unless the server answers a ping.
    ///
    /// A server may have moved behind an address that stays. Calls in progress go on, because the
    /// server may only be paused.
    func retireIfSilent() {
        // A new connection to a hung server would be no better than one that it has never served.
        guard hasReceived, !isRetired else { return }
        probe(within: RPCSettings.probeTime) { [self] isAlive in if !isAlive { retire() } }
    }

    /// Sends new calls over a new connection, and closes this one after its last call.
    func retire() {
        channel?.forget(self)
        guard !exchange(&isRetired, with: true) else { return }
        loop.later { self.closeWhenIdle() }
    }

    /// Retires the connection, and ends the streams that would keep it open forever.
    private func replace(because error: RPCError) {
        retire()
        let endless = ["/SendHeartbeat", "/KeepConnected"]
        for stream in Array(streams.values) where endless.contains(where: stream.path.hasSuffix) {
            stream.refuse(error)
        }
    }

    private func closeWhenIdle() {
        guard !streams.isEmpty else { return connection.closeWhenWritten() }
        loop.after(.milliseconds(250)) { self.closeWhenIdle() }
    }

    override func goingAway() { channel?.forget(self) }

    override func ticked() {
        guard isIdle(for: RPCSettings.idleTime) else { return }
        channel?.forget(self)
        connection.close()
    }

    override func lost(_ error: SocketError?) {
        peer.stopWatching()
        channel?.remove(self)
        channel = nil
    }
}
