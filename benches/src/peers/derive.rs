//! Derives a file of queries from the lines of a folder.
//!
//! The lines choose the words and fields, by their frequency alone. A choice is kept only if LogQL and LogsQL give it
//! the same meaning in every line, and LogsQL then gets its cheapest form: whole words, in the fields that hold them.

mod fields;
mod page;
mod record;
mod scope;
mod text;
mod words;

use std::fmt::Write;

pub(super) use self::page::{Action, Request};
use self::{
    fields::Format,
    scope::{Draft, Scope},
};
use super::folder::{KIND, Log, SERVICE};

/// Only the largest kinds get queries of their own.
const KINDS_MAX: usize = 10;
/// The largest services of a kind that are searched for fields.
const SERVICES_MAX: usize = 4;
/// No kind has this name, because of its space.
const GROUP_OF_ALL: &str = "all logs";

/// Returns queries over all `logs`, and over each kind, in the format of [`super::suite`].
pub(super) fn queries(logs: &[Log]) -> String {
    let all = Scope::all(logs);
    let mut file = String::new();
    append(&mut file, GROUP_OF_ALL, [overview(&all), words::absent(&all), words::queries(&all)].concat());
    let kinds = all.split(KIND, |names| &names.kind);
    for kind in kinds.iter().take(KINDS_MAX) {
        // The only kind is all logs.
        let searches = if kinds.len() > 1 { [vec![kind.latest()], words::queries(kind)].concat() } else { Vec::new() };
        append(&mut file, &kind.name, [searches, of_services(kind)].concat());
    }
    file
}

/// Returns what the web UI would send for all `logs`, and for each kind.
pub(super) fn actions(logs: &[Log]) -> Vec<Action> {
    let all = Scope::all(logs);
    let mut actions = page::of_all(&all);
    for kind in all.split(KIND, |names| &names.kind).iter().take(KINDS_MAX) {
        let mut services = kind.split(SERVICE, |names| &names.service);
        services.truncate(SERVICES_MAX);
        actions.extend(page::of_kind(kind, &services));
    }
    actions
}

fn overview(all: &Scope<'_>) -> Vec<Draft> {
    let by_service = all.count("count by service", "", "", Some((SERVICE, SERVICE)));
    vec![all.latest(), by_service, all.top("top services", "", "", (SERVICE, SERVICE))]
}

/// Queries that take values out of the lines: for each format, those of the largest service that has it.
fn of_services(kind: &Scope<'_>) -> Vec<Draft> {
    let services = kind.split(SERVICE, |names| &names.service);
    let first = |derive: fn(&Scope<'_>) -> Vec<Draft>| {
        services.iter().take(SERVICES_MAX).map(derive).find(|drafts| !drafts.is_empty()).unwrap_or_default()
    };
    let json = first(|service| fields::queries(service, Format::Json));
    let logfmt = first(|service| fields::queries(service, Format::Logfmt));
    [json, logfmt, first(text::queries)].concat()
}

fn append(file: &mut String, group: &str, drafts: Vec<Draft>) {
    for Draft { head, logql, logsql } in drafts {
        // A string takes any text.
        let _ = writeln!(file, "{group}: {head}\n{logql}\n{logsql}\n");
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use skald_bench_corpus::{Kind, Random};

    use super::*;
    use crate::peers::{folder::Names, suite};

    pub(super) fn log(path: &str, lines: impl IntoIterator<Item = impl Into<String>>) -> Log {
        Log { names: Names::of(Path::new(path)), lines: lines.into_iter().map(Into::into).collect() }
    }

    fn titles(logs: &[Log]) -> Vec<String> {
        let queries = suite::parse(&queries(logs)).unwrap();
        queries.iter().for_each(suite::assert_fits_its_form);
        queries.into_iter().map(|query| query.title).collect()
    }

    #[test]
    fn each_format_gets_its_queries() {
        let mut random = Random::new(0);
        let logs = [("j", Kind::Json), ("l", Kind::Logfmt), ("t", Kind::Text)].map(|(path, kind)| {
            let lines = (0..500).map(|second| {
                let mut line = String::new();
                skald_bench_corpus::line(&mut line, kind, second, &mut random);
                line
            });
            log(path, lines)
        });
        let titles = titles(&logs);
        let expected = [
            "all logs: latest 1000 lines",
            "all logs: count by service",
            "all logs: identifier in no line",
            "all logs: identifier in few lines",
            "j: count of a common word",
            "j: `json`, count by ",
            "j: `json`, p99 of ",
            "l: `logfmt`, count by ",
            "l: `logfmt`, a rare value of ",
            "t: count of a word in any case",
        ];
        for start in expected {
            assert!(titles.iter().any(|title| title.starts_with(start)), "{start} in {titles:#?}");
        }
        assert!(!titles.iter().any(|title| title.starts_with("t: `json`") || title.starts_with("j: `logfmt`")));

        let actions: Vec<String> = actions(&logs).into_iter().map(|action| action.title).collect();
        for start in
            ["all logs: chart of a Korean", "t: chart of a word", "j: chart of `", "l: patterns", "t: contrast"]
        {
            assert!(actions.iter().any(|title| title.starts_with(start)), "{start} in {actions:#?}");
        }
    }

    #[test]
    fn any_lines_give_valid_queries() {
        for line in ["-", "{", r#"{"":1,"by":"`$id\n"}"#, "a=\" | b", "日志 记录"] {
            assert!(titles(&[log("# a: b | c", [line; 40])]).len() >= 5, "{line}");
        }
    }
}
