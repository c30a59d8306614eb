public import Sockets
public import ReplicaControl

extension TLSStatus {
    /// Writes the object that masters and volume servers show at `/stats/tls`.
    public func write(to json: inout JSONWriter) {
        json.object { json in
            json.field("Mode", mode.rawValue)
            json.array("Endpoints") { json in
                for entry in entries { json.object { entry.writeFields(to: &$0) } }
            }
        }
    }
}

extension TLSStatus.Entry {
    fileprivate func writeFields(to json: inout JSONWriter) {
        json.field("Name", name)
        if let certificate = context.certificate {
            json.field("CommonName", certificate.commonName)
        }
        if let first = context.firstToExpire { json.field("Expires", first.notAfter) }
        guard let statistics else { return }
        json.field("Refused", statistics.refusals)
        json.array("PlaintextPeers") { json in
            for (address, open) in statistics.plaintextPeers.sorted(by: { $0.key < $1.key }) {
                json.object {
                    $0.field("Address", address)
                    $0.field("Open", open)
                }
            }
        }
    }
}
