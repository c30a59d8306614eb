import Flags

/// Declares the foreign flags: those of SeaweedFS that weed does not implement.
///
/// Flags that are safe to ignore are accepted, so that existing command lines keep working. The
/// others are refused with an explanation.
extension FlagReader {
    /// Accepts and ignores SeaweedFS's additional master flags.
    func takeForeignMasterFlags(prefix: String) {
        let noneSent = "no telemetry is sent"
        ignored(prefix + "telemetry", isSwitch: true, noneSent)
        ignored(prefix + "telemetry.url", noneSent)
        ignored(prefix + "resumeState", isSwitch: true, "the master always resumes")
        ignored(prefix + "raftHashicorp", isSwitch: true, "there is only one Raft implementation")
        ignored(prefix + "raftBootstrap", isSwitch: true, "a new directory bootstraps itself")
        ignored(prefix + "volumePreallocate", isSwitch: true, "disk space is allocated as needed")
        ignored(prefix + "maxParallelVacuumPerServer", "one volume is compacted at a time")
        ignored(prefix + "pulseSeconds", "volume servers choose the heartbeat interval")
        ignored(
            prefix + "vacuumDeleteEmptyAfterSeconds",
            "empty volumes are deleted when their TTL expires")
    }

    /// Accepts and ignores SeaweedFS's additional volume server flags.
    func takeForeignVolumeFlags(prefix: String) {
        let smallIndex = "the index is always on disk and uses little memory"
        let bounded = "bodies are streamed through bounded buffers"
        ignored(prefix + "pulseSeconds", "a heartbeat is sent on every change and every 5 s")
        ignored(prefix + "index", smallIndex)
        ignored(prefix + "index.leveldbTimeout", smallIndex)
        ignored(prefix + "hasSlowRead", isSwitch: true, "slow reads never block others")
        ignored(prefix + "readBufferSizeMB", bounded)
        ignored(prefix + "concurrentUploadLimitMB", bounded)
        ignored(prefix + "concurrentDownloadLimitMB", bounded)
        ignored(prefix + "inflightUploadDataTimeout", bounded)
        ignored(prefix + "inflightDownloadDataTimeout", bounded)
        ignored(prefix + "tags", "placement uses disk types, not tags")
        // Unlike the other flags, this one has the prefix `volume.` even in SeaweedFS's `weed
        // volume`.
        ignored(
            "volume.allowUntrustedRemoteEndpoints", isSwitch: true,
            "files are never fetched from remote storage")
    }

    /// Accepts and ignores SeaweedFS's logging and profiling flags.
    func takeForeignServerFlags() {
        let profiles = "use perf for profiling"
        for name in ["debug", "pprof"] { ignored(name, isSwitch: true, profiles) }
        for name in ["debug.port", "cpuprofile", "memprofile"] { ignored(name, profiles) }
        let toStderr = "the log goes to standard error"
        for name in ["logtostderr", "alsologtostderr", "log_compress"] {
            ignored(name, isSwitch: true, toStderr)
        }
        for name in [
            "logdir", "log_max_files", "log_rotate_hours", "stderrthreshold", "vmodule",
            "log_backtrace_at",
        ] { ignored(name, toStderr) }
    }

    /// Refuses the flags that start other services in SeaweedFS's `weed server`.
    func takeForeignParts() {
        refused("filer", "this server has no filer")
        refused("webdav", "this server has no WebDAV gateway")
        refused("sftp", "this server has no SFTP gateway")
        refused("iam", "this server has no IAM service")
        refused("mq.broker", "this server has no message broker")
    }
}
