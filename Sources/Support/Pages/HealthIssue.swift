package import Model

/// A health issue or ongoing operation that is reported to operators.
public struct HealthIssue: Sendable, Hashable {
    /// The impact on stored files, most severe first.
    public enum Effect: String, Sendable, Comparable, CaseIterable {
        /// Some files cannot be read.
        case unreadable
        /// Some files are under-replicated.
        case atRisk
        /// Some or all uploads fail.
        case unwritable
        /// There is no impact yet, but an operator should investigate.
        case attention
        /// There is no impact, and the condition is temporary or intended.
        case note

        /// Returns whether `left` is more severe than `right`.
        public static func < (left: Effect, right: Effect) -> Bool {
            left.rank < right.rank
        }

        private var rank: Int { Effect.allCases.firstIndex(of: self) ?? 0 }

        /// The page headline for this impact, or `nil` if files are unaffected.
        var verdict: String? {
            switch self {
            case .unreadable: "Some files cannot be read"
            case .atRisk: "Some files are at risk"
            case .unwritable: "Some files cannot be stored"
            case .attention, .note: nil
            }
        }
    }

    /// The impact on stored files.
    public var effect: Effect
    /// A short summary.
    public var title: String
    /// How long the issue has lasted, or `nil` if unknown.
    public var seconds: Int64?
    /// The causes, one line each.
    public var reasons: [String]
    /// How to fix the issue, with commands enclosed in backticks.
    public var remedy: String
    private(set) var isProminent = false
    /// Whether the issue by itself shows that requests fail.
    package private(set) var isEvidence = true

    /// The same issue, for a cause whose effect on requests status finds out more directly.
    package var judgedElsewhere: HealthIssue {
        var issue = self
        issue.isEvidence = false
        return issue
    }

    /// The same note, which a page shows as a warning because uploads fail or soon will.
    package var prominent: HealthIssue {
        var issue = self
        issue.isProminent = true
        return issue
    }

    /// Creates a health issue.
    public init(
        _ effect: Effect, _ title: String, seconds: Int64? = nil,
        reasons: [String] = [], remedy: String
    ) {
        self.effect = effect
        self.title = title
        self.seconds = seconds
        self.reasons = reasons
        self.remedy = remedy
    }

    /// Returns the issue for servers that could not reload their security settings.
    ///
    /// The error appears only in the log, because it may quote settings and status pages are
    /// public.
    package static func failedReload(on servers: [String]) -> HealthIssue {
        HealthIssue(
            .attention, "Changed security settings are not in effect: the reload failed",
            reasons: servers.limited,
            remedy:
                "The previous settings and certificates still apply, and a restart may fail. The "
                + "server's log gives the reason after \"security settings not reloaded\". Correct the "
                + "file, then send SIGHUP.")
    }

    /// The maximum number of reasons shown per issue.
    static let reasonLimit = 20
    /// The used fraction at which a disk counts as nearly full.
    public static let fullShare: Double = SpaceReport.warningShare

    /// The issue rendered as a card.
    var html: HTML {
        let since = seconds.map { seconds -> HTML in
            let time = LocalTime.text(secondsAgo: seconds)
            return #"<p class="since">for \#(Quantity.time(seconds)), since \#(time)</p>"#
        }
        let why = reasons.map { reason -> HTML in "<li>\(reason)</li>" }
        return """
            <li class="\((isProminent ? .attention : effect).rawValue)"><h2>\(title)</h2>\(since ?? "")
            \(why.isEmpty ? "" : "<ul>\(why)</ul>" as HTML)<p class="remedy">\(HTML(commands: remedy))</p></li>
            """
    }
}

extension HealthIssue {
    /// Returns the issue about data directories that are older copies, with a line for each.
    package static func outdatedDirectories(_ lines: [String]) -> HealthIssue {
        HealthIssue(
            .unreadable, "A data directory has gone back in time", reasons: lines.limited,
            remedy:
                "It serves outdated files. Changes that it takes now are not on the right disk, so act soon."
        )
    }

    /// Returns a sentence about the buckets whose names are in read-only volumes of these kinds, if any.
    package static func effectOnBuckets(ofReadOnly kinds: [CollectionKind]) -> String {
        let buckets = Set(kinds.compactMap(\.bucketOfNames).map { "\($0)" }).sorted()
        guard !buckets.isEmpty else { return "" }
        return
            " But puts and deletes in bucket \(buckets.listed(8)) fail, unless two other replicas "
            + "of its names take them."
    }
}

extension [String] {
    /// The first `HealthIssue.reasonLimit` elements, followed by "and N more" if any were omitted.
    public var limited: [String] {
        let most = HealthIssue.reasonLimit
        return count > most ? prefix(most) + ["and \(count - most) more"] : self
    }
}
