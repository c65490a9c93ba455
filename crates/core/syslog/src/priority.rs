//! The priority at the start of a message: `<N>`, where `N` is eight times the facility plus the severity.

/// Names of the facilities by number, as in syslog-ng.
const FACILITIES: [&str; 24] = [
    "kern",
    "user",
    "mail",
    "daemon",
    "auth",
    "syslog",
    "lpr",
    "news",
    "uucp",
    "cron",
    "authpriv",
    "ftp",
    "ntp",
    "security",
    "console",
    "solaris-cron",
    "local0",
    "local1",
    "local2",
    "local3",
    "local4",
    "local5",
    "local6",
    "local7",
];

/// The part of a system that created a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Facility(u8);

impl Facility {
    /// The conventional name, such as `daemon`.
    pub fn name(self) -> &'static str {
        FACILITIES[usize::from(self.0)]
    }

    pub(crate) fn is_name(word: &str) -> bool {
        FACILITIES.contains(&word)
    }
}

/// The severity of a message, from the highest to the lowest.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Severity {
    /// The system is unusable.
    Emergency,
    /// Action must be taken immediately.
    Alert,
    /// A critical condition.
    Critical,
    /// An error.
    Error,
    /// A warning.
    Warning,
    /// A normal but significant condition.
    Notice,
    /// An informational message.
    Informational,
    /// A debug message.
    Debug,
}

impl Severity {
    /// The name of the severity in RFC 5424, in lower case.
    pub fn name(self) -> &'static str {
        match self {
            Self::Emergency => "emergency",
            Self::Alert => "alert",
            Self::Critical => "critical",
            Self::Error => "error",
            Self::Warning => "warning",
            Self::Notice => "notice",
            Self::Informational => "informational",
            Self::Debug => "debug",
        }
    }

    /// The severity with a number from 0 to 7.
    pub fn from_number(number: u8) -> Option<Self> {
        use Severity::*;
        [Emergency, Alert, Critical, Error, Warning, Notice, Informational, Debug].get(usize::from(number)).copied()
    }

    /// Parses a name or its usual abbreviation, in any case.
    pub(crate) fn from_name(word: &str) -> Option<Self> {
        let short = ["emerg", "alert", "crit", "err", "warn", "notice", "info", "debug"];
        let mut all = (0..).map_while(Self::from_number).zip(short);
        all.find(|(severity, short)| word.eq_ignore_ascii_case(short) || word.eq_ignore_ascii_case(severity.name()))
            .map(|(severity, _)| severity)
    }
}

/// Parses the priority at the start of `input`, and returns it with the remaining bytes.
pub(crate) fn parse(input: &[u8]) -> Option<(Facility, Severity, &[u8])> {
    let input = input.strip_prefix(b"<")?;
    let len = input.iter().take(3).take_while(|byte| byte.is_ascii_digit()).count();
    let rest = input[len..].strip_prefix(b">")?;
    let number: u8 = str::from_utf8(&input[..len]).ok()?.parse().ok()?;
    let facility = Some(Facility(number / 8)).filter(|facility| usize::from(facility.0) < FACILITIES.len())?;
    Some((facility, Severity::from_number(number % 8)?, rest))
}
