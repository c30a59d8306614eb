import AdminDocuments
import Master
import Pages

/// How much a master's pages and its report tell a caller.
///
/// `PublicText` hides a bucket's name in that of a collection. Whatever may have the name alone, or can be
/// searched for it, is left out instead.
enum Disclosure {
    case everything
    /// The caller is not admitted, and sees no log entries, which may name buckets that are gone.
    case withoutLog
    /// The caller is not admitted and the cluster serves S3, so it also sees no details of issues or volumes.
    case withoutBuckets

    /// The sentence that stands for the details.
    static let hint =
        "Only admitted callers see the details, which can name buckets: ask on a master's machine, "
        + "or from an address in `-whiteList`. A browser must use an IP address or a name in `-allowedHosts`."

    init(isAdmitted: Bool, _ core: MasterCore) {
        self = isAdmitted ? .everything : core.servesS3 ? .withoutBuckets : .withoutLog
    }

    /// Returns the verdicts as the caller may see them; their reasons name buckets.
    func shown(_ service: ClientService) -> ClientService {
        guard self == .withoutBuckets else { return service }
        var service = service
        service.gets.reasons = []
        service.puts.reasons = []
        return service
    }

    /// Returns the issues as the caller may see them; their titles and effects are public.
    func shown(_ issues: [HealthIssue]) -> [HealthIssue] {
        guard self == .withoutBuckets else { return issues }
        return issues.map { issue in
            var issue = issue
            issue.reasons = []
            issue.remedy = Self.hint
            return issue
        }
    }
}
