//! Codes by which programs tell errors apart, whatever their wording.

/// The kind of an error, as sent to clients and between services.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ErrorCode {
    /// A query has more series than allowed.
    SeriesLimit,
    /// A query needs more than `max_query_memory`.
    MemoryLimit,
    /// The time range of a query exceeds `max_query_length`.
    LengthLimit,
    /// A query asks for more than `max_entries_limit_per_query` lines.
    EntriesLimit,
    /// A query violates another of the limits that a user or a request can tighten.
    QueryLimit,
    /// A query has exceeded `query_timeout`.
    Timeout,
    /// A query still waits for its turn after half of `query_timeout`, because the queriers are busy.
    Overloaded,
    /// A querier or its scheduler is too old for a kind of task.
    UnknownTask,
    /// The server has users, and the request has no credentials.
    LoginRequired,
    /// The request must name a tenant.
    TenantRequired,
    /// The user has no access to the tenant that the request names.
    TenantDenied,
    /// The tenant or namespace has no rule groups.
    NoRuleGroups,
    /// All lines of a push were rejected.
    NothingStored,
    /// Any other error.
    Other,
}

impl ErrorCode {
    /// The response header with the name of the code.
    pub const HEADER: &str = "x-skald-error-code";

    /// All codes.
    pub const ALL: [Self; 14] = [
        Self::SeriesLimit,
        Self::MemoryLimit,
        Self::LengthLimit,
        Self::EntriesLimit,
        Self::QueryLimit,
        Self::Timeout,
        Self::Overloaded,
        Self::UnknownTask,
        Self::LoginRequired,
        Self::TenantRequired,
        Self::TenantDenied,
        Self::NoRuleGroups,
        Self::NothingStored,
        Self::Other,
    ];

    /// Returns the name under which the code is sent. Released names never change.
    pub fn name(self) -> &'static str {
        match self {
            Self::SeriesLimit => "series_limit",
            Self::MemoryLimit => "memory_limit",
            Self::LengthLimit => "length_limit",
            Self::EntriesLimit => "entries_limit",
            Self::QueryLimit => "query_limit",
            Self::Timeout => "timeout",
            Self::Overloaded => "overloaded",
            Self::UnknownTask => "unknown_task",
            Self::LoginRequired => "login_required",
            Self::TenantRequired => "tenant_required",
            Self::TenantDenied => "tenant_denied",
            Self::NoRuleGroups => "no_rule_groups",
            Self::NothingStored => "nothing_stored",
            Self::Other => "other",
        }
    }

    /// Returns the code of a received error. `name` is empty if the sender gave none.
    pub fn received(name: &str, status: u16, message: &str) -> Self {
        if name.is_empty() {
            return Self::of_message(status, message);
        }
        Self::ALL.into_iter().find(|code| code.name() == name).unwrap_or(Self::Other)
    }

    /// Recognises the errors of Loki, and of Skald up to 1.1.0, which have no codes.
    fn of_message(status: u16, message: &str) -> Self {
        let has = |text| message.contains(text);
        match status {
            400 if message.starts_with("maximum number of series (") => Self::SeriesLimit,
            400 if has("(max_query_memory)") => Self::MemoryLimit,
            400 if has("max_query_length") => Self::LengthLimit,
            400 if has("max_entries_limit") => Self::EntriesLimit,
            400 if has("limits_config.") => Self::QueryLimit,
            400 if has("a request without a task") => Self::UnknownTask,
            401 if has("org id") => Self::TenantRequired,
            401 if has("log in") => Self::LoginRequired,
            403 if has("no access to the tenant") && !has("auth_enabled") => Self::TenantDenied,
            404 if has("no rule groups found") => Self::NoRuleGroups,
            504 => Self::Timeout,
            _ => Self::Other,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_code_decides_whatever_the_message_says() {
        let message = "maximum number of series (1) reached";
        for code in ErrorCode::ALL {
            assert_eq!(ErrorCode::received(code.name(), 400, message), code);
        }
        assert_eq!(ErrorCode::received("of_a_later_release", 400, message), ErrorCode::Other);
    }

    #[test]
    fn errors_without_a_code_are_recognised_by_their_message() {
        for (status, message, expect) in [
            (
                400,
                "maximum number of series (500) reached; the limit is limits_config.max_query_series",
                "series_limit",
            ),
            (400, "the query needs more than 1 GB of memory (max_query_memory); consider", "memory_limit"),
            (400, "the query time range exceeds the limit, see limits_config.max_query_length", "length_limit"),
            (400, "limit > max_entries_limit_per_query (9 > 8)", "entries_limit"),
            (400, "the limit is limits_config.max_query_bytes_read", "query_limit"),
            (400, "a request without a task", "unknown_task"),
            (401, "no org id", "tenant_required"),
            (401, "this server has users: log in with a name and password", "login_required"),
            (403, "the user has no access to the tenant", "tenant_denied"),
            (403, "the user has no access to the tenant; while auth_enabled is false", "other"),
            (404, "no rule groups found", "no_rule_groups"),
            (504, "deadline exceeded", "timeout"),
            (400, "pipeline error: 'JSONParserErr' for series", "other"),
            (500, "no org id", "other"),
        ] {
            assert_eq!(ErrorCode::received("", status, message).name(), expect, "{message}");
        }
    }
}
