//! Lines, and the filters that queries and delete requests have.

use std::hash::{DefaultHasher, Hash, Hasher};

use crate::environment::Environment;

/// The tenants that push from the start, and one that begins after the trouble.
pub(crate) const TENANTS: [&str; 2] = ["shop", "bank"];
pub(crate) const LATE_TENANT: &str = "late";

/// The tenant whose lines are logfmt. The others push JSON.
const LOGFMT_TENANT: &str = "bank";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Label {
    App,
    /// A label of streams that may be demoted.
    Pod,
    /// A field of the line.
    Kind,
    /// Structured metadata that the distributor adds.
    Level,
}

impl Label {
    pub(crate) const OF_STREAMS: [Self; 2] = [Self::App, Self::Pod];
    pub(crate) const ALL: [Self; 4] = [Self::App, Self::Pod, Self::Kind, Self::Level];

    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::App => "app",
            Self::Pod => "pod",
            Self::Kind => "kind",
            Self::Level => "detected_level",
        }
    }

    pub(crate) fn any_value(self, environment: &Environment) -> String {
        let values: &[&str] = match self {
            Self::App => &["a0", "a1", "a2"],
            Self::Pod => &["p0", "p1", "p2"],
            // They have enough keys for text filters to tell them apart.
            Self::Kind => &["kind0x7f3a9c21e4", "kind1xb85d06e2a9", "kind2x4c1e97b0d3", "kind3xe26a5f8c17"],
            Self::Level => &["info", "warn"],
        };
        environment.choose(values).to_owned()
    }
}

#[derive(Clone, Debug)]
pub(crate) struct Line {
    pub(crate) number: usize,
    pub(crate) tenant: &'static str,
    pub(crate) timestamp: i64,
    /// By [`Label`].
    values: [String; 4],
    /// A numeric field.
    pub(crate) took: u64,
    pub(crate) text: String,
    /// The result of [`describe`].
    pub(crate) description: String,
}

/// The origin of a push.
pub(crate) struct Stream {
    pub(crate) tenant: &'static str,
    pub(crate) app: String,
    pub(crate) pod: String,
}

impl Line {
    pub(crate) fn new(environment: &Environment, number: usize, stream: &Stream, timestamp: i64, words: usize) -> Self {
        let Stream { tenant, app, pod } = stream;
        let (kind, level) = (Label::Kind.any_value(environment), Label::Level.any_value(environment));
        let (took, message) = (environment.random() % 1000, "done ".repeat(words));
        let text = if *tenant == LOGFMT_TENANT {
            format!(r#"n={number} level={level} kind={kind} took={took} msg="{message}""#)
        } else {
            format!(r#"{{"n":{number},"level":"{level}","kind":"{kind}","took":{took},"msg":"{message}"}}"#)
        };
        let description = describe(timestamp, app, pod, &text);
        Self { number, tenant, timestamp, values: [app.clone(), pod.clone(), kind, level], took, text, description }
    }

    pub(crate) fn value(&self, label: Label) -> &str {
        &self.values[label as usize]
    }
}

/// A short text that differs between any two lines.
pub(crate) fn describe(timestamp: i64, app: &str, pod: &str, text: &str) -> String {
    let mut hasher = DefaultHasher::new();
    (app, text).hash(&mut hasher);
    format!("{text:.12}… of {app:.8} {pod} at {timestamp} ({:08x})", hasher.finish() as u32)
}

/// The stage that parses the lines of `tenant`.
pub(crate) fn parser(tenant: &str) -> &'static str {
    if tenant == LOGFMT_TENANT { "| logfmt" } else { "| json" }
}

#[derive(Clone, Debug, Default)]
pub(crate) enum Stage {
    #[default]
    None,
    /// A line filter for a kind.
    Text(String),
    /// A parser, and a label filter for a kind.
    Field(String),
    /// A plain search for a kind, and for a word that only a label has.
    Search(String),
    /// A regular expression for the tenth of the lines that took less than 100. Most minutes of a stream have none.
    Fast,
    /// A line filter against a kind. It would pass a row whose line is not read.
    Without(String),
}

/// A log query. The default selects all lines.
#[derive(Clone, Debug, Default)]
pub(crate) struct Filter {
    pub(crate) matchers: Vec<(Label, String)>,
    pub(crate) stage: Stage,
}

impl Filter {
    /// A filter that has each of its parts in one of `one_in` cases.
    pub(crate) fn any(environment: &Environment, one_in: usize) -> Self {
        let labels = Label::OF_STREAMS.into_iter().filter(|_| environment.one_in(one_in));
        let matchers = labels.map(|label| (label, label.any_value(environment))).collect();
        let kind = Label::Kind.any_value(environment);
        let stage = match (environment.one_in(one_in), environment.one_in(2)) {
            (false, _) => Stage::None,
            (true, false) => Stage::Text(kind),
            (true, true) => Stage::Field(kind),
        };
        Self { matchers, stage }
    }

    pub(crate) fn logql(&self, tenant: &str) -> String {
        let matchers = self.matchers.iter().map(|(label, value)| format!(r#",{}="{value}""#, label.name()));
        let selector = format!(r#"{{job="sim"{}}}"#, String::from_iter(matchers));
        match &self.stage {
            Stage::None => selector,
            Stage::Text(kind) => format!(r#"{selector} |= "{kind}""#),
            Stage::Fast => format!(r#"{selector} |~ `took(=|":)[0-9]{{1,2}}[ ,]`"#),
            Stage::Without(kind) => format!(r#"{selector} != "{kind}""#),
            Stage::Search(kind) => format!(r#"{selector} | search "SIM kind:{kind} -none""#),
            Stage::Field(kind) => format!(r#"{selector} {} | kind="{kind}""#, parser(tenant)),
        }
    }

    pub(crate) fn selects_stream(&self, line: &Line) -> bool {
        self.matchers.iter().all(|(label, value)| line.value(*label) == value)
    }

    pub(crate) fn matches(&self, line: &Line) -> bool {
        let passes_stage = match &self.stage {
            Stage::None => true,
            Stage::Fast => line.took < 100,
            Stage::Without(kind) => line.value(Label::Kind) != kind,
            Stage::Text(kind) | Stage::Field(kind) | Stage::Search(kind) => line.value(Label::Kind) == kind,
        };
        passes_stage && self.selects_stream(line)
    }
}
