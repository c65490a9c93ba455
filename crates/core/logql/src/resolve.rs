//! The filter and the count for a name in the result of a log query, so that a click finds the lines that were counted.
//!
//! A stored field is tested by `search`, wherever a record has it. That stage does not see the labels that other stages
//! create, nor the fields of a line that they have changed, so those get a label filter.

use std::collections::BTreeSet;

use skald_model::DETECTED_LEVEL;

use crate::{
    analysis::filters_of,
    field_names,
    label_names::{is_reserved, sanitize, stem},
    nameable::{label_for, nameable},
    stage::arrays::ALL_VALUES,
    syntax::{
        ast::{Extraction, LogExpr, NameOrMatcher, Stage},
        pattern, quote,
    },
};

/// The sources of the names in the result of a log query.
#[derive(Clone, Debug)]
pub struct Resolver {
    /// The stems of the labels that stages set by name.
    created: BTreeSet<String>,
    changes_lines: bool,
    /// True if `logfmt` sets empty labels, which are no fields.
    has_empty_labels: bool,
}

/// The way to test and to count one name.
#[derive(Clone, Debug, PartialEq)]
pub enum Resolved {
    /// The field with this name, in the labels, the metadata and the line of stored records.
    Stored(String),
    /// This label, after these further stages.
    Label(String, Vec<Stage>),
}

impl Resolver {
    /// Examines the stages of `log`.
    pub fn of(log: &LogExpr) -> Self {
        let empties = |stage: &Stage| match stage {
            Stage::Logfmt { keep_empty, extractions, .. } => *keep_empty || !extractions.is_empty(),
            _ => false,
        };
        Self {
            created: log.stages.iter().flat_map(created_by).map(|label| stem(&label).to_owned()).collect(),
            changes_lines: log.stages.iter().any(Stage::changes_line),
            has_empty_labels: log.stages.iter().any(empties),
        }
    }

    /// Returns whether a stage sets the label `name` to something other than the field of that name.
    pub fn creates(&self, name: &str) -> bool {
        self.created.contains(stem(name))
    }

    /// Returns whether the result has other lines than the stored ones.
    pub fn changes_lines(&self) -> bool {
        self.changes_lines
    }

    /// Resolves a label or field of the result. `value` is the one to test, if there is one.
    pub fn resolve(&self, name: &str, value: Option<&str>) -> Resolved {
        // The index counts lines by their detected level, but answers no search.
        let is_own = stem(name) == DETECTED_LEVEL || is_reserved(name);
        if is_own || self.creates(name) || self.has_empty_labels && value == Some("") {
            let (label, stage) = nameable(name);
            return Resolved::Label(label, Vec::from_iter(stage));
        }
        self.resolve_in_line(name)
    }

    /// Resolves a field that a line of the result has in its text, and not as a label.
    pub fn resolve_in_line(&self, name: &str) -> Resolved {
        if !self.changes_lines {
            return Resolved::Stored(field_names::merged(name).to_owned());
        }
        let (label, stage) = nameable(name);
        let parser = name.is_ascii().then_some(Stage::ALL_FIELDS);
        Resolved::Label(label, parser.into_iter().chain(stage).collect())
    }
}

impl Resolved {
    /// Returns the stages that keep the lines with `value`, on one line.
    pub fn filter(&self, value: &str) -> String {
        match self {
            Self::Stored(name) => {
                let term = format!("{name}:=\"{}\"", value.replace('\\', r"\\").replace('"', "\\\""));
                let is_raw = !term.contains(|it: char| it == '`' || it.is_control());
                format!("| search {}", if is_raw { format!("`{term}`") } else { quote(&term) })
            }
            Self::Label(label, stages) => {
                let stages: String = stages.iter().map(|stage| format!("{stage} ")).collect();
                format!("{stages}| {label}={}", quote(value))
            }
        }
    }

    /// Returns a query for the lines of `log`, and its label by which a metric query counts the lines of each filter.
    pub fn counted(&self, log: &LogExpr) -> (LogExpr, String) {
        match self {
            Self::Stored(name) => {
                let source = format!("{name}{ALL_VALUES}");
                let label = label_for(&source);
                let mut log = filters_of(log);
                for stage in &mut log.stages {
                    if let Stage::Keep(items) = stage {
                        items.push(NameOrMatcher::Name(label.clone()));
                    }
                }
                // Up to here, rows are as they were stored.
                let at = log.stages.iter().take_while(|stage| stage.is_filter()).count();
                log.stages.insert(at, Stage::Fields(vec![Extraction { label: label.clone(), source }]));
                (log, label)
            }
            Self::Label(label, stages) => {
                (LogExpr { matchers: log.matchers.clone(), stages: [&log.stages[..], stages].concat() }, label.clone())
            }
        }
    }
}

/// Returns the labels that `stage` sets, except those that it takes from the field of the same name.
fn created_by(stage: &Stage) -> Vec<String> {
    match stage {
        // Unlike a field, such a label may be a whole object.
        Stage::Json(extractions) => extractions.iter().map(|it| it.label.clone()).collect(),
        Stage::Logfmt { extractions, .. } | Stage::Fields(extractions) => {
            let renaming = extractions.iter().filter(|it| it.label != field_names::of_key(&it.source));
            renaming.map(|it| it.label.clone()).collect()
        }
        Stage::LabelFormat(formats) => formats.iter().map(|it| it.label.clone()).collect(),
        Stage::Pattern(text) => pattern::bracketed(text).map(sanitize).collect(),
        Stage::Regexp(text) => {
            let groups = text.split("(?").skip(1).map(|group| group.trim_start_matches('P'));
            groups.filter_map(|group| Some(sanitize(group.strip_prefix('<')?.split_once('>')?.0))).collect()
        }
        _ => Vec::new(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::parse_log_selector;

    fn log(stages: &str) -> LogExpr {
        parse_log_selector(&format!("{{app=`a`}} {stages}")).unwrap()
    }

    #[test]
    fn only_what_stages_create_gets_a_label_filter() {
        for (stages, name, value, expect) in [
            ("", "app", "a", r#"| search `app:="a"`"#),
            ("| json | keep n", "app_extracted", r#"a"\"#, r#"| search `app:="a\"\\"`"#),
            ("| logfmt shard", "shard", "`\n", r#"| search "shard:=\"`\n\"""#),
            ("| json", "d", "", r#"| search `d:=""`"#),
            ("| logfmt d", "d", "", r#"| d="""#),
            ("| regexp `<b>(?P<who>.)`", "b", "1", r#"| search `b:="1"`"#),
            ("| regexp `<b>(?P<who>.)`", "who", "1", r#"| who="1""#),
            ("| pattern `<app> <_>`", "app_extracted", "1", r#"| app_extracted="1""#),
            ("| json user", "user", "{}", r#"| user="{}""#),
            ("| logfmt a=`b` | label_format c=a", "c", "1", r#"| c="1""#),
            ("| json | line_format `{{.msg}}`", "n", "1", r#"| fields | n="1""#),
            ("", "detected_level", "warn", r#"| detected_level="warn""#),
        ] {
            let filter = Resolver::of(&log(stages)).resolve(name, Some(value)).filter(value);
            assert_eq!(filter, expect, "{stages}");
            log(&filter);
        }
    }

    #[test]
    fn a_stored_field_is_counted_before_a_stage_can_remove_it() {
        for (stages, expect) in [
            ("|= `x` | json | keep n", "|= `x` $"),
            ("| json | search `x`", "| search `x` $"),
            ("| json | keep n | n=`1`", "$ | json | keep n, L | n=`1`"),
        ] {
            let (counted, label) = Resolved::Stored("zone".to_owned()).counted(&log(stages));
            assert_eq!(counted, log(&expect.replace('$', "| fields L=`zone[*]`").replace('L', &label)));
        }
    }
}
