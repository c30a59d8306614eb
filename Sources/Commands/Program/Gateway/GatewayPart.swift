import Images
import Buckets
import ClusterClient
import CommandSupport
import Gateway
import HTTPServer
import Log
import Model
import Security
import Sockets

/// The running S3 gateway of a server process.
struct GatewayPart: Sendable {
    private let close: @Sendable () async -> Void
    private let server: HTTPServer
    private let tasks: [Task<Void, Never>]
    /// The line for the startup report.
    let report: String

    init(
        _ settings: GatewaySettings, _ process: ProcessSettings, _ context: ServerProcess.Context,
        masters: MasterList, neighbor: ClusterLink.Neighbor? = nil
    ) async throws(CommandFailure) {
        let flags = settings.flags
        let logger = context.logger
        let link = ClusterLink(
            masters: masters, loops: context.loops, access: process.access.control,
            neighbor: neighbor)
        let cache = BucketCache(settings.buckets)
        let keys = try settings.read(flags.config)
        let pair = try [settings.read(flags.certificate), settings.read(flags.key)]
        let tls = TLSEndpoint(
            "s3", .server, policy: try settings.tlsPolicy(certificate: pair[0], key: pair[1]))
        let gateway = S3Gateway(
            link, cache, keys: try settings.keys(in: keys), domains: CommaList.items(flags.domains),
            images: settings.imageWorkers > 0
                ? ImageProcessor(workers: settings.imageWorkers, logger: logger) : nil,
            logger: logger)
        context.metrics.add("s3") { gateway.writeMetrics(to: &$0) }
        var limits = Limits()
        limits.idleSeconds = process.idleSeconds
        limits.continuesWithoutBody = true
        do {
            server = try await HTTPServer.start(
                host: process.bind, port: flags.port, loops: context.loops, limits: limits,
                logger: logger,
                addsRequestIDs: true, tls: tls, accessLog: context.accessLog,
                proxies: process.proxies, handler: gateway)
        } catch {
            throw StartFailure.make(
                error, bind: process.bind, port: flags.port, flags.prefix + "port")
        }

        let address = PeerAddress(host: process.address.host, port: server.port).http
        report = "weed: S3 is served at \(tls.scheme)://\(address)"
        let loop = context.loops.next()
        close = {
            await cache.awaitCleanups(in: link.on(loop))
            link.close()
        }
        let watch = SettingsWatch(settings, logger)
        context.metrics.watchReloads { watch.hasFailedReload }
        let upkeep = Upkeep(
            link.on(loop), cache, address: address, interval: .seconds(flags.sweepInterval.seconds),
            logger: logger, hasFailedReload: { watch.hasFailedReload })
        tasks = [
            loop.spawn { await upkeep.sweep() }, loop.spawn { await upkeep.expire() },
            loop.spawn { await upkeep.report() },
            watch.follow([flags.config], from: [keys]) {
                gateway.replaceKeys(with: try settings.keys(in: $0[0]))
            },
            watch.follow([flags.certificate, flags.key], from: pair) {
                tls.apply(try settings.tlsPolicy(certificate: $0[0], key: $0[1]))
            },
        ]
    }

    func stop() async {
        for task in tasks { task.cancel() }
        await server.shutdown(grace: .seconds(ServerProcess.graceSeconds))
        await close()
    }
}
