import HTTPServer
import Log
import Model
import Needles
import Platform
import ReplicaControl
import Volume

/// Handles `POST /clock/confirm`, by which an operator declares this server's clock to be right.
///
/// A server distrusts its clock after a jump, and postpones deleting expired data until it is
/// confirmed.
struct ClockRoute {
    let service: VolumeService

    func confirm(_ request: HTTPRequest, _ exchange: Exchange) {
        guard request.method == .post else {
            return service.respondEmpty(exchange, to: request, 405) { $0.add("Allow", "POST") }
        }
        service.logger.adminRequest(request.path, from: exchange.remoteAddress)
        let lead = service.clockWatch.status.lead
        guard lead == 0 else {
            return service.respond(
                exchange, to: request, 409,
                error: "the clock of \(service.url) differs from the leader's by "
                    + "\(Quantity.time(abs(lead))): set both to the right time first")
        }
        let wall = service.store.clock.update { $0.confirm() }.reading.wall
        service.logger.notice("an operator has confirmed the clock")
        service.reportSoon()
        var json = JSONWriter(pretty: request.wantsPretty)
        json.object { $0.field("time", wall) }
        service.respond(exchange, to: request, 200, json: json)
    }
}
