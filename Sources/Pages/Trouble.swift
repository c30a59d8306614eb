internal import Log
internal import Model

/// Something that is wrong, or under way, as an operator is told of it.
public struct Trouble: Sendable, Hashable {
    /// What it does to people's files, worst first.
    public enum Effect: String, Sendable, Comparable, CaseIterable {
        /// Some cannot be read.
        case unreadable
        /// Some have fewer copies than they should.
        case atRisk
        /// None, or none of some kind, can be stored.
        case unwritable
        /// Nothing yet, but somebody should look at it.
        case attention
        /// Nothing: it is over soon, or as somebody wanted it.
        case note

        /// Whether `left` is worse.
        public static func < (left: Effect, right: Effect) -> Bool {
            left.rank < right.rank
        }

        private var rank: Int { Effect.allCases.firstIndex(of: self) ?? 0 }

        /// The same in a few words, for the head of a page.
        var verdict: String? {
            switch self {
            case .unreadable: "Some files cannot be read"
            case .atRisk: "Some files are at risk"
            case .unwritable: "Some files cannot be stored"
            case .attention, .note: nil
            }
        }
    }

    /// What it does to files.
    public var effect: Effect
    /// What is wrong, in a few words.
    public var title: String
    /// For how long, seconds; `nil` when nobody knows.
    public var seconds: Int64?
    /// Why, one line each.
    public var reasons: [String]
    /// What mends it; commands stand between backquotes.
    public var remedy: String

    /// Something that is wrong.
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

    /// Reports servers that could not reload their security settings.
    ///
    /// The reason stays in the log, because it may quote settings and status is open to everyone.
    package static func failedReload(on servers: [String]) -> Trouble {
        Trouble(
            .attention, "Changed security settings are not in effect: the reload failed",
            reasons: servers.limited,
            remedy:
                "The previous settings and certificates still apply, and a restart may fail. The "
                + "server's log gives the reason after \"security settings not reloaded\". Correct the "
                + "file, then send SIGHUP.")
    }

    /// Reasons shown of one trouble.
    static let reasonLimit = 20
    /// The share of a disk from which on it is nearly full.
    public static let fullShare = 0.9

    /// The card that tells of it.
    var html: HTML {
        let since = seconds.map { seconds -> HTML in
            let time = Logger.localTime(secondsAgo: seconds).prefix(19)
            return #"<p class="since">for \#(Quantity.time(seconds)), since \#(time)</p>"#
        }
        let why = reasons.map { reason -> HTML in "<li>\(reason)</li>" }
        return """
            <li class="\(effect.rawValue)"><h2>\(title)</h2>\(since ?? "")
            \(why.isEmpty ? "" : "<ul>\(why)</ul>" as HTML)<p class="remedy">\(HTML(commands: remedy))</p></li>
            """
    }
}

extension [String] {
    /// The reasons that are shown, and how many more there are.
    public var limited: [String] {
        let most = Trouble.reasonLimit
        return count > most ? prefix(most) + ["and \(count - most) more"] : self
    }
}
