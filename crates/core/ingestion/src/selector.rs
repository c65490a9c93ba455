//! The selector of a rule: the part of LogQL that needs no parsing of lines.

use std::borrow::Cow;

use skald_logql::{
    LineTest, Matcher, parse_stored,
    syntax::ast::{LabelFilter, Stage},
};
use skald_model::Labels;

const UNSUPPORTED: &str = "only line filters and label filters with =, !=, =~ or !~ and a string may follow the labels";

/// Label matchers, line filters and label filters. The default selects everything.
#[derive(Debug, Default)]
pub struct Selector {
    matchers: Vec<Matcher>,
    lines: Vec<LineTest>,
    fields: Vec<FieldTest>,
}

/// A label filter that compares strings.
#[derive(Debug)]
enum FieldTest {
    Matcher(Matcher),
    All(Vec<FieldTest>),
    Any(Vec<FieldTest>),
}

impl Selector {
    pub(crate) fn compile(query: &str) -> Result<Self, String> {
        let log = parse_stored(query).map_err(|error| error.to_string())?;
        let mut selector = Self { matchers: log.matchers, ..Self::default() };
        for stage in log.stages {
            match stage {
                Stage::LineFilter(filter) => selector.lines.push(LineTest::compile(&filter)?),
                Stage::LabelFilter(filter) => selector.fields.push(FieldTest::compile(filter).ok_or(UNSUPPORTED)?),
                _ => return Err(UNSUPPORTED.to_owned()),
            }
        }
        Ok(selector)
    }

    /// Returns whether lines of the stream `labels` may be selected.
    pub fn matches_stream(&self, labels: &Labels) -> bool {
        self.matchers.iter().all(|matcher| matcher.matches(labels))
    }

    /// Returns whether only some lines of a matching stream may be selected.
    pub fn has_filters(&self) -> bool {
        !self.lines.is_empty() || !self.fields.is_empty()
    }

    /// Whether a line of a matching stream is selected. `field` returns the line's value of a label or of structured
    /// metadata, which is empty if there is none.
    pub fn matches_line<'v>(&self, line: &[u8], field: impl Fn(&str) -> Cow<'v, str>) -> bool {
        self.lines.iter().all(|test| test.matches(line)) && self.fields.iter().all(|test| test.matches(&field))
    }
}

impl FieldTest {
    fn compile(filter: LabelFilter) -> Option<Self> {
        let each = |filters: Vec<LabelFilter>| filters.into_iter().map(Self::compile).collect::<Option<_>>();
        match filter {
            LabelFilter::Matcher(matcher) => Some(Self::Matcher(matcher)),
            LabelFilter::And(filters) => each(filters).map(Self::All),
            LabelFilter::Or(filters) => each(filters).map(Self::Any),
            _ => None,
        }
    }

    fn matches<'v>(&self, field: &impl Fn(&str) -> Cow<'v, str>) -> bool {
        match self {
            Self::Matcher(matcher) => matcher.matches_value(&field(matcher.name())),
            Self::All(tests) => tests.iter().all(|test| test.matches(field)),
            Self::Any(tests) => tests.iter().any(|test| test.matches(field)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn selection() {
        let labels = Labels::from_pairs([("app", "api")]);
        let field = |name: &str| Cow::Borrowed(if name == "user" { "ann" } else { "" });
        for (query, expect) in [
            ("{}", true),
            (r#"{app=~"a.*", env=""}"#, true),
            (r#"{app="web"}"#, false),
            (r#"{} |= "GET" != "500" |~ "(?i)HEALTH""#, true),
            (r#"{} |= "GET" |= "POST""#, false),
            (r#"{} |= "POST" or ip("10.0.0.0/8")"#, true),
            (r#"{} |> "GET <_>""#, true),
            (r#"{} |> "/healthz <_>""#, false),
            (r#"{} !> "/healthz <_>""#, true),
            (r#"{} |> "/healthz <_>" or "<_>/healthz <_>""#, true),
            (r#"{} | user="bob" or user=~"a.*""#, true),
            (r#"{} | user="ann" and team!="""#, false),
            (r#"{} | __search__="GET""#, false),
            (r#"{} | __search__!="GET""#, true),
        ] {
            let selector = Selector::compile(query).unwrap();
            let got = selector.matches_stream(&labels) && selector.matches_line(b"GET /healthz 10.0.0.7", field);
            assert_eq!(got, expect, "{query}");
        }
    }
}
