//! The requests of the web UI.

use super::{
    fields::{self, Format},
    scope::{Scope, quoted},
    words,
};

/// A request of the page, and the LogQL to compare its cost with.
pub(in crate::peers) struct Action {
    pub(in crate::peers) title: String,
    pub(in crate::peers) request: Request,
    /// A log query. For a chart it selects the same lines, and for the other requests it is a scan.
    pub(in crate::peers) logql: String,
}

/// Each kind has a log query.
pub(in crate::peers) enum Request {
    Chart(String),
    Fields(String),
    Patterns(String),
    Contrast(String),
}

/// A word in no line, in a script without cases.
const ABSENT_WORD: &str = "결제실패";

/// A filter without a literal. No index or column can answer it, so it restores and searches every line.
const SCAN: &str = r"|~ `\s{3}`";

/// Returns the searches that need no fields in lines.
pub(super) fn of_all(all: &Scope<'_>) -> Vec<Action> {
    let absent = chart(all, "a Korean word in no line", ABSENT_WORD, &format!(r#"|= "{ABSENT_WORD}""#));
    let fields = action(all, "detected fields", Request::Fields, SCAN);
    [absent].into_iter().chain(common_word(all)).chain([fields]).collect()
}

/// Returns the requests for one kind, given its largest `services`.
pub(super) fn of_kind(kind: &Scope<'_>, services: &[Scope<'_>]) -> Vec<Action> {
    let mut actions = Vec::from_iter(common_word(kind));
    for format in [Format::Json, Format::Logfmt] {
        actions.extend(services.iter().find_map(|service| {
            let (search, stages) = fields::common_value(service, format)?;
            Some(chart(service, &format!("`{search}`"), &search, &stages))
        }));
    }
    actions.push(action(kind, "detected fields", Request::Fields, SCAN));
    actions.push(action(kind, "patterns", Request::Patterns, SCAN));
    actions.push(action(kind, "contrast", Request::Contrast, SCAN));
    actions
}

fn common_word(scope: &Scope<'_>) -> Option<Action> {
    let word = words::unlabelled_word(scope)?;
    Some(chart(scope, "a word", &word, &format!(r#"|~ "(?i){word}""#)))
}

fn chart(scope: &Scope<'_>, title: &str, search: &str, stages: &str) -> Action {
    let search = |selector: String| Request::Chart(format!("{selector} | search {}", quoted(search)));
    action(scope, &format!("chart of {title}"), search, stages)
}

fn action(scope: &Scope<'_>, title: &str, request: impl Fn(String) -> Request, stages: &str) -> Action {
    let group = if scope.name.is_empty() { super::GROUP_OF_ALL } else { &scope.name };
    let selector = scope.selected("", "").0;
    Action { title: format!("{group}: {title}"), logql: format!("{selector} {stages}"), request: request(selector) }
}
