//! The streams of a selector, and the shapes of queries over them.

use std::{cmp::Reverse, collections::BTreeMap};

use crate::peers::folder::{KIND, Log, Names};

/// Most lines from which words are chosen.
const SAMPLE_LINES_MAX: usize = 20_000;
/// Lines in the answer to a log query, as Grafana asks.
pub(super) const LINES_LIMIT: usize = 1000;

/// The three lines of a query in a file, without its group.
#[derive(Clone)]
pub(super) struct Draft {
    pub(super) head: String,
    pub(super) logql: String,
    pub(super) logsql: String,
}

/// The name of a label or field, in LogQL and in LogsQL.
pub(super) type Name<'a> = (&'a str, &'a str);

pub(super) struct Scope<'a> {
    /// The value of the last matcher.
    pub(super) name: String,
    pub(super) logs: Vec<&'a Log>,
    matchers: Vec<String>,
}

impl<'a> Scope<'a> {
    pub(super) fn all(logs: &'a [Log]) -> Self {
        Self { name: String::new(), logs: logs.iter().collect(), matchers: Vec::new() }
    }

    /// Returns a scope for each value of `label`, largest first.
    pub(super) fn split(&self, label: &str, value: fn(&Names) -> &String) -> Vec<Self> {
        let mut groups: BTreeMap<&String, Vec<&'a Log>> = BTreeMap::new();
        for &log in &self.logs {
            groups.entry(value(&log.names)).or_default().push(log);
        }
        let scopes = groups.into_iter().map(|(name, logs)| {
            let matchers = [self.matchers.clone(), vec![format!(r#"{label}="{name}""#)]].concat();
            Self { name: name.clone(), logs, matchers }
        });
        let mut scopes: Vec<Self> = scopes.collect();
        scopes.sort_by_cached_key(|scope| Reverse(scope.logs.iter().map(|log| log.bytes()).sum::<usize>()));
        scopes
    }

    pub(super) fn lines(&self) -> impl Iterator<Item = &'a str> {
        self.logs.iter().copied().flat_map(|log| &log.lines).map(String::as_str)
    }

    pub(super) fn line_count(&self) -> usize {
        self.logs.iter().map(|log| log.lines.len()).sum()
    }

    /// Returns lines from all parts of the scope.
    pub(super) fn sample(&self) -> Vec<&'a str> {
        self.lines().step_by(self.line_count().div_ceil(SAMPLE_LINES_MAX).max(1)).collect()
    }

    /// Returns the selector with the `stages` of LogQL, and with the `filters` and pipes of LogsQL.
    pub(super) fn selected(&self, stages: &str, filters: &str) -> (String, String) {
        let (logql, logsql) = if self.matchers.is_empty() {
            (format!(r#"{{{KIND}=~".+"}}"#), if filters.is_empty() { "*" } else { "" }.to_owned())
        } else {
            let selector = format!("{{{}}}", self.matchers.join(", "));
            (selector.clone(), selector)
        };
        (format!("{logql} {stages}").trim().to_owned(), format!("{logsql} {filters}").trim().to_owned())
    }

    pub(super) fn latest(&self) -> Draft {
        self.search(&format!("latest {LINES_LIMIT} lines"), "", "")
    }

    pub(super) fn search(&self, title: &str, stages: &str, filters: &str) -> Draft {
        let (logql, logsql) = self.selected(stages, filters);
        Draft { head: format!("{title} | lines {LINES_LIMIT}"), logql, logsql }
    }

    pub(super) fn count(&self, title: &str, stages: &str, filters: &str, by: Option<Name<'_>>) -> Draft {
        let (logql, logsql) = self.selected(stages, filters);
        let (grouping, field) = by.map(|(label, field)| (format!(" by ({label})"), format!(", {field}"))).unzip();
        Draft {
            head: format!("{title} | range 300"),
            logql: format!("sum{} (count_over_time({logql} [5m]))", grouping.unwrap_or_default()),
            logsql: format!("{logsql} | stats by (_time:5m{}) count() value", field.unwrap_or_default()),
        }
    }

    pub(super) fn top(&self, title: &str, stages: &str, filters: &str, (label, field): Name<'_>) -> Draft {
        let (logql, logsql) = self.selected(stages, filters);
        Draft {
            head: format!("{title} | instant | ranks"),
            logql: format!("topk(10, sum by ({label}) (count_over_time({logql} [6h])))"),
            logsql: format!("{logsql} | top 10 by ({field})"),
        }
    }

    pub(super) fn quantile(&self, title: &str, stages: &str, filters: &str, (label, field): Name<'_>) -> Draft {
        let (logql, logsql) = self.selected(stages, filters);
        Draft {
            head: format!("{title} | range 300 | series"),
            logql: format!("quantile_over_time(0.99, {logql} | unwrap {label} [5m]) by ({KIND})"),
            logsql: format!("{logsql} | stats by (_time:5m, {KIND}) quantile(0.99, {field}) value"),
        }
    }
}

/// Quotes `text` for both languages.
pub(super) fn quoted(text: &str) -> String {
    serde_json::Value::from(text).to_string()
}
