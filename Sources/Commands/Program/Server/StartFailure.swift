import ClusterClient
import CommandSupport
import Glibc
import Master
import Needles
import RPC
import Sockets

/// Converts start-up errors into messages and exit codes.
enum StartFailure {
    /// Returns whether a failure to listen may be transient, so that a retry can succeed.
    static func isTemporary(_ error: SocketError) -> Bool {
        error.isLookupFailure || error.code == EADDRNOTAVAIL
    }

    /// Returns a one-line failure that suggests a fix; `flag` is the name of the port's flag.
    static func make(
        _ error: any Error, bind: String, port: Int?, _ flag: String, bindFlag: String = "ip.bind"
    ) -> CommandFailure {
        switch error {
        case let error as CommandFailure: return error
        case let error as NeedleError: return CommandFailure(error)
        case MasterError.stop(let code, let message) where code != 78:
            return CommandFailure(message)
        case let error as MasterError: return .state(error.description)
        case RPCServerError.cannotListen(let host, let port, let reason):
            return .state(
                "cannot listen for gRPC on \(host):\(port): \(reason); stop the process using the "
                    + "port, or choose another with -\(flag).grpc")
        case let error as SocketError:
            let hint =
                switch error.code {
                case EADDRINUSE: "stop the process using the port, or choose another with -\(flag)"
                case EACCES: "ports below 1024 need root; choose another with -\(flag)"
                case ...0: "check the name in -ip or -\(bindFlag), and this machine's name servers"
                default: "-\(bindFlag) must be an address of this machine"
                }
            let place = port.map { "\(bind):\($0)" } ?? bind
            let text = "cannot listen on \(place): \(error); \(hint)"
            return isTemporary(error) ? CommandFailure(text) : .state(text)
        default: return CommandFailure("\(error)")
        }
    }
}
