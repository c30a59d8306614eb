import HTTPServer
import Log
import Model
import Needles
import Platform
import ReplicaControl

extension VolumeService {
    /// Handles `POST /clock/confirm`, by which an operator declares this server's time right.
    func confirmClock(_ request: HTTPRequest, _ exchange: Exchange) {
        guard request.method == .post else {
            return respondEmpty(exchange, to: request, 405) { $0.add("Allow", "POST") }
        }
        logger.adminRequest(request.path, from: exchange.remoteAddress)
        let lead = clockWatch.status.lead
        guard lead == 0 else {
            return respond(
                exchange, to: request, 409,
                error: "the clock of \(url) differs from the leader's by "
                    + "\(Quantity.time(abs(lead))): set both to the right time first")
        }
        let wall = store.clock.update { $0.confirm() }.reading.wall
        logger.notice("an operator has confirmed the clock")
        reportSoon()
        var json = JSONWriter(pretty: request.wantsPretty)
        json.object { $0.field("time", wall) }
        respond(exchange, to: request, 200, json: json)
    }
}
