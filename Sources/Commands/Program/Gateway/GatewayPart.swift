import Access
import BucketMessages
import Buckets
import ClusterClient
import CommandSupport
import Gateway
import HTTPServer
import Images
import Log
import Metrics
import Model
import Platform
import Security
import Sockets

/// The running S3 gateway of a server process.
struct GatewayPart: Sendable {
    private let close: @Sendable () async -> Void
    private let server: HTTPServer
    private let console: HTTPServer?
    private let reporter: StatusReporter
    private let keyFileUse: KeyFileUse?
    private let tasks: [Task<Void, Never>]
    /// The lines for the startup report.
    let report: [String]

    init(
        _ settings: GatewaySettings, _ process: ProcessSettings, _ context: ServerProcess.Context,
        masters: MasterList, neighbor: Neighbor? = nil
    ) async throws(CommandFailure) {
        let flags = settings.flags
        let logger = context.logger
        let link = ClusterLink(
            masters: masters, loops: context.loops, access: process.access.control,
            servesClients: true, neighbor: neighbor)
        let cache = BucketCache(settings.buckets)
        let keys = try settings.read(flags.config)
        let pair = try [settings.read(flags.certificate), settings.read(flags.key)]
        let tls = TLSEndpoint(
            "s3", .server, policy: try settings.tlsPolicy(certificate: pair[0], key: pair[1]))
        let images =
            settings.imageWorkers > 0
            ? ImageProcessor(
                workers: settings.imageWorkers, limitsLiveResults: false, logger: logger) : nil
        let watch = SettingsWatch(settings, logger)
        let gateway = S3Gateway(
            link, cache, keys: try watch.loadKeys(keys, for: .start), options: settings.options,
            images: images, transferBytes: settings.transferBytes, logger: logger)
        let meter = RequestMeter()
        let buckets = StartBuckets(
            settings.startBuckets, link.on(context.loops.next()), cache, logger)
        let creation = await buckets.begin()
        func listen(_ handler: any RequestHandler, _ port: Int, _ flag: String)
            async throws(CommandFailure) -> HTTPServer
        {
            try await Self.listen(
                handler, (port, flag), flags, process, context, tls: tls, meter: meter)
        }
        server = try await listen(gateway, flags.port, "port")
        if let handler = flags.console.handler(gateway, scheme: tls.scheme, s3Port: server.port) {
            console = try await listen(handler, flags.console.port, "console.port")
        } else {
            console = nil
        }

        let host =
            flags.bind.flatMap { HostPort.isUnspecified($0) ? nil : $0 } ?? process.address.host
        // Status names the gateway by the address at which its clients reach it. Behind a local proxy,
        // that would be the same on all machines.
        let isLocal = HostPort.isLoopback(host)
        let address = PeerAddress(host: isLocal ? process.address.host : host, port: server.port)
            .http
        let isOpened = flags.bind.map(HostPort.isUnspecified) ?? false
        let consoleAddress = console.map { PeerAddress(host: host, port: $0.port).http }
        let endpoint = "\(tls.scheme)://\(PeerAddress(host: host, port: server.port).http)"
        report =
            [
                "weed: S3 is served at \(endpoint)"
                    + (isOpened ? ", and on all other addresses of this machine" : "")
                    + (consoleAddress.map { "; its console is at \(tls.scheme)://\($0)" } ?? "")
            ]
            + buckets.report(endpoint: endpoint, keyFile: flags.config)
        let loop = context.loops.next()
        close = {
            await cache.awaitCleanups(in: link.on(loop))
            link.close()
        }
        context.metrics.add("s3") { gateway.writeMetrics(to: &$0) }
        context.metrics.watchReloads { watch.hasFailedReload }
        context.metrics.watchCertificates(of: tls)
        let reporter = StatusReporter(
            link.on(loop), gateway.outcomes, address: address, logger: logger
        ) {
            questions in
            let keys = gateway.keyRing
            var report = GatewayReport(keys, process.access.control, tls, meter)
            let now = Int64(clamping: WallClock.seconds)
            report.acceptedKeys = questions.reduce(into: [:]) {
                $0[$1.id] = keys.accepts($1, at: now)
            }
            report.hasKeyFile = flags.config != nil
            return (report, watch.hasFailedReload)
        }
        self.reporter = reporter
        keyFileUse = flags.config.map { [server] in
            KeyFileUse(
                of: $0, instance: reporter.instance, port: server.port, masters: masters.addresses)
        }
        let upkeep = Upkeep(
            link.on(loop), cache, interval: .seconds(flags.sweepInterval.seconds), logger: logger)
        tasks = [
            creation,
            loop.spawn { await upkeep.sweep() }, loop.spawn { await upkeep.expire() },
            loop.spawn { await upkeep.recordFailedDeletes() },
            loop.spawn { await upkeep.report(through: reporter) },
            MetricsPush(part: "s3", instance: address, context).start { reporter.metricsGateway },
            watch.follow([flags.config], from: [keys]) {
                gateway.replaceKeys(with: try watch.loadKeys($0[0], for: .reload))
            },
            watch.follow([flags.certificate, flags.key], from: pair) {
                tls.apply(try settings.tlsPolicy(certificate: $0[0], key: $0[1]))
            },
        ]
    }

    private static func listen(
        _ handler: any RequestHandler, _ port: (number: Int, flag: String), _ flags: GatewayFlags,
        _ process: ProcessSettings,
        _ context: ServerProcess.Context, tls: TLSEndpoint, meter: RequestMeter
    ) async throws(CommandFailure) -> HTTPServer {
        let bind = flags.bind ?? process.bind
        if bind != process.bind {
            _ = try await ListenAddress.wait(
                for: bind, flag: flags.prefix + "ip.bind", logger: context.logger)
        }
        var limits = Limits()
        limits.idleSeconds = process.idleSeconds
        limits.continuesWithoutBody = true
        do {
            return try await HTTPServer.start(
                host: bind, port: port.number, loops: context.loops, limits: limits,
                logger: context.logger, addsRequestIDs: true, tls: tls,
                accessLog: context.accessLog,
                proxies: process.proxies, meter: meter, handler: handler)
        } catch {
            throw StartFailure.make(error, bind: bind, port: port.number, flags.prefix + port.flag)
        }
    }

    func stop() async {
        for task in tasks { task.cancel() }
        async let told: Void = reporter.reportStop()
        async let closed: Void? = console?.shutdown(grace: .seconds(ServerProcess.graceSeconds))
        await server.shutdown(grace: .seconds(ServerProcess.graceSeconds))
        await closed
        await told
        await close()
    }
}

extension GatewayReport {
    /// Collects what the parts of a gateway's process know.
    fileprivate init(
        _ keys: KeyRing, _ access: AccessControl, _ tls: TLSEndpoint, _ meter: RequestMeter
    ) {
        self.init()
        version = Version.text
        keyDigest = keys.digest
        let shown = [KeyFinding.Kind.switchedOff, .ineffective].flatMap { kind in
            keys.findings.lazy.filter { $0.kind == kind }.prefix(Self.listLimit)
        }
        findings = Array(shown.prefix(Self.listLimit))
        tokenKeyHash = access.policy.gatewayTokens.hashes[0]
        hasFailedSecurityReload = access.hasFailedReload
        let cluster = TLSStatus()
        tlsMode = cluster.mode == .off ? nil : cluster.mode.rawValue
        let certificates = (cluster.entries + TLSStatus(of: [tls]).entries).compactMap(
            \.context.firstToExpire)
        certificateExpires = certificates.map(\.notAfter).min()
        hasExpiringCertificate = certificates.contains {
            $0.expiresSoon(now: Int64(clamping: WallClock.seconds))
        }
        let totals = meter.totals
        requests = totals.requests
        errors = totals.errors
        latencies = totals.latency.counts
    }
}
