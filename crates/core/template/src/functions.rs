//! The functions templates know, by name: Go's own, Loki's, and those of Sprig that Loki lets in; in alerts
//! Go's own and Prometheus'.
//!
//! One file per family with a table of what each function takes, since what Go refuses (a number that
//! is no `int`, a missing argument) fails the row here as well.

mod alerts;
mod compare;
mod dates;
mod decimal;
mod encoding;
mod json;
mod logic;
mod numbers;
mod printing;
mod regexes;
mod sequences;
mod strings;
mod units;

use regex::Regex;

use crate::{host::Host, value::Value};

/// Whose functions a template knows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Library {
    /// Those of `line_format` and `label_format`.
    Queries,
    /// Those of labels and annotations of alerts.
    Alerts,
}

/// What a parameter accepts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Param {
    Text,
    Int,
    Duration,
    Float,
    Time,
    /// `interface {}`
    Any,
    /// Any value, `nil` among them, as Go's own functions take it.
    Reflect,
}

impl Param {
    pub(crate) fn type_name(self) -> &'static str {
        match self {
            Self::Text => "string",
            Self::Int => "int",
            Self::Duration => "time.Duration",
            Self::Float => "float64",
            Self::Time => "time.Time",
            Self::Any => "interface {}",
            Self::Reflect => "reflect.Value",
        }
    }
}

type Plain = for<'r> fn(&[Value<'r>]) -> Result<Value<'r>, String>;
type WithRegex = for<'r> fn(&Regex, &[Value<'r>]) -> Result<Value<'r>, String>;
type WithHost = for<'r> fn(&[Value<'r>], &Host<'_>) -> Result<Value<'r>, String>;
type WithNow = for<'r> fn(&[Value<'r>], i64) -> Result<Value<'r>, String>;

/// How a function works.
#[derive(Clone, Copy)]
pub(crate) enum Body {
    Plain(Plain),
    /// The first argument is a regular expression.
    Regex(WithRegex),
    /// Wants to know what time it is.
    Dated(WithNow),
    /// Asks whoever expands an alert.
    Host(WithHost),
    /// `and`, `or`.
    Choice {
        /// The truth that ends the search.
        until: bool,
    },
    /// `call`: there are no functions to call.
    Call,
    Line,
    Timestamp,
    Now,
}

/// A function: its name, what it takes, what it does.
pub(crate) struct Definition {
    pub(crate) name: &'static str,
    pub(crate) params: &'static [Param],
    /// Any number of further arguments.
    pub(crate) rest: Option<Param>,
    pub(crate) body: Body,
}

/// A function by its definition.
#[derive(Clone, Copy)]
pub(crate) struct Function(&'static Definition);

impl std::fmt::Debug for Function {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(self.0.name)
    }
}

static FAMILIES: [&[Definition]; 11] = [
    compare::TABLE,
    dates::TABLE,
    encoding::TABLE,
    json::TABLE,
    logic::TABLE,
    numbers::TABLE,
    printing::TABLE,
    regexes::TABLE,
    sequences::TABLE,
    strings::TABLE,
    units::TABLE,
];

/// What every Go template knows.
const OF_GO: [&str; 19] = [
    "and", "call", "eq", "ge", "gt", "html", "index", "js", "le", "len", "lt", "ne", "not", "or", "print", "printf",
    "println", "slice", "urlquery",
];

impl Function {
    pub(crate) fn find(library: Library, name: &str) -> Option<Self> {
        let common = || FAMILIES.iter().copied().flatten();
        let found = match library {
            Library::Queries => common().find(|definition| definition.name == name),
            Library::Alerts => (alerts::TABLE.iter().chain(common().filter(|d| OF_GO.contains(&d.name))))
                .find(|definition| definition.name == name),
        };
        found.map(Self)
    }

    pub(crate) fn definition(self) -> &'static Definition {
        self.0
    }
}

/// A function with a fixed number of arguments.
const fn plain(name: &'static str, params: &'static [Param], body: Plain) -> Definition {
    Definition { name, params, rest: None, body: Body::Plain(body) }
}

/// A function with any number of further arguments.
const fn variadic(name: &'static str, params: &'static [Param], rest: Param, body: Plain) -> Definition {
    Definition { name, params, rest: Some(rest), body: Body::Plain(body) }
}

/// What one call may build: beyond it a result could not be printed anyway.
fn bounded(bytes: usize) -> Result<(), String> {
    let max = crate::value::OUTPUT_BYTES_MAX;
    if bytes > max { Err(format!("result longer than {max} bytes")) } else { Ok(()) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_distinct() {
        let mut names: Vec<_> = FAMILIES.iter().copied().flatten().map(|d| d.name).collect();
        let count = names.len();
        names.sort_unstable();
        names.dedup();
        assert_eq!(names.len(), count);
    }

    /// The list of the reference, and what Go brings along.
    #[test]
    fn everything_loki_knows_is_known() {
        let names = "ToLower ToUpper Replace Trim TrimLeft TrimRight TrimPrefix TrimSuffix TrimSpace regexReplaceAll \
            regexReplaceAllLiteral count urldecode urlencode bytes duration duration_seconds unixEpochMillis \
            unixEpochNanos toDateInZone unixToTime alignLeft alignRight b64dec b64enc lower upper title trunc substr \
            contains hasPrefix hasSuffix indent nindent replace repeat trim trimAll trimSuffix trimPrefix int float64 \
            add sub mul div mod addf subf mulf divf max min maxf minf ceil floor round fromJson date toDate now \
            unixEpoch default __line__ __timestamp__ and or not eq ne lt le gt ge len index slice print printf println \
            html js urlquery call";
        for name in names.split_whitespace() {
            assert!(Function::find(Library::Queries, name).is_some(), "{name}");
        }
        assert!(Function::find(Library::Queries, "env").is_none());
        assert!(Function::find(Library::Queries, "humanize").is_none());
        assert!(Function::find(Library::Alerts, "alignLeft").is_none());
        assert!(OF_GO.iter().all(|name| Function::find(Library::Alerts, name).is_some()));
    }
}
