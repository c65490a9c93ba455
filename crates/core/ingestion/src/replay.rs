//! The effect that ingestion rules would have had on rows that bypassed them, such as those imported from Loki.
//!
//! Only changes are replayed. Rules that drop lines leave nothing to compare with. Levels are not compared, so
//! a rule that sets one matters only to the selectors of later rules.

use std::{borrow::Cow, collections::BTreeMap};

use skald_go_compat::text::text;
use skald_limits::Limits;
use skald_model::{DETECTED_LEVEL, Labels, LabelsBuilder, SERVICE_NAME_LABEL};

use crate::{
    labels::{relabel, with_service_name},
    replace::{Replacer, RowText},
    rules::{Action, Rule},
    set_level::LevelSetter,
};

/// Bytes by which one replacement may enlarge a text. Such a line is above the default of `max_line_size`.
const GROWTH_BYTES_MAX: usize = 1 << 20;

/// The effect of rules on one stream.
#[derive(Debug)]
pub struct Replay<'r> {
    labels: Labels,
    /// The rules that select the stream, each with the labels that it sees.
    steps: Vec<(&'r Rule, Labels)>,
}

/// A row after the rules.
#[derive(Debug)]
pub struct ReplayedRow<'a> {
    /// Its line.
    pub line: Cow<'a, [u8]>,
    /// Its structured metadata.
    pub metadata: Vec<(&'a str, Cow<'a, [u8]>)>,
    /// The level that a rule has set.
    level: Option<&'static str>,
}

impl<'r> Replay<'r> {
    /// Applies `rules` to the labels of a stored `stream`. `None` if no rule can change its rows.
    pub fn new(rules: &'r [Rule], stream: &Labels, limits: &Limits) -> Option<Self> {
        let with_name = |pairs: &BTreeMap<String, String>| {
            let mut builder = LabelsBuilder::new();
            pairs.iter().for_each(|(name, value)| builder.push(name, value));
            with_service_name(&mut builder, limits)
        };
        // The pairs that the agent sent. A service name is taken as derived if it could be.
        let mut pairs: BTreeMap<_, _> = stream.iter().map(|(n, v)| (n.to_owned(), v.to_owned())).collect();
        if let Some(service) = pairs.remove(SERVICE_NAME_LABEL)
            && with_name(&pairs) != *stream
        {
            pairs.insert(SERVICE_NAME_LABEL.to_owned(), service);
        }
        let (sent, mut steps) = (pairs.clone(), Vec::new());
        for rule in rules.iter().filter(|rule| rule.action.changes_rows() || matches!(rule.action, Action::SetLevel(_)))
        {
            let labels = with_name(&pairs);
            if !rule.selector.matches_stream(&labels) {
                continue;
            }
            match &rule.action {
                Action::Replace(replacer) if !rule.selector.has_filters() => {
                    for (name, value) in &mut pairs {
                        if let Ok(Some(new)) = replacer.replace_value(name, value, GROWTH_BYTES_MAX) {
                            *value = new;
                        }
                    }
                }
                Action::Rename { from, to } => {
                    let renamed = pairs.remove(from).map(|value| (to.clone(), value));
                    pairs.extend(renamed);
                }
                Action::Relabel(steps) => pairs = relabel(steps, &labels, !pairs.contains_key(SERVICE_NAME_LABEL))?,
                Action::SetLevel(_) if !LevelSetter::applies_to(&labels) => continue,
                Action::Replace(_)
                | Action::SetLevel(_)
                | Action::Drop
                | Action::Sample(_)
                | Action::Throttle { .. } => {}
            }
            steps.push((rule, labels));
        }
        let labels = if pairs == sent { stream.clone() } else { Labels::from_pairs(pairs) };
        steps.iter().any(|(rule, _)| rule.action.changes_rows()).then_some(Self { labels, steps })
    }

    /// The labels after the rules. If they have changed, a derived `service_name` is left out.
    pub fn labels(&self) -> &Labels {
        &self.labels
    }

    /// Applies the rules to a row of the stream.
    pub fn row<'a>(&'a self, line: &'a [u8], metadata: impl Iterator<Item = (&'a str, &'a [u8])>) -> ReplayedRow<'a> {
        let metadata = metadata.map(|(name, value)| (name, Cow::Borrowed(value))).collect();
        let mut row = ReplayedRow { line: Cow::Borrowed(line), metadata, level: None };
        for (rule, labels) in &self.steps {
            let field = |name: &str| row.field(labels, name);
            match &rule.action {
                Action::Replace(replacer) if rule.selector.matches_line(&row.line, field) => {
                    row.replace(replacer, labels)
                }
                Action::SetLevel(setter) if rule.selector.matches_line(&row.line, field) => {
                    row.level = setter.level(&row.line, field).or(row.level);
                }
                Action::Rename { from, to } => {
                    row.metadata.iter_mut().filter(|(name, _)| name == from).for_each(|(name, _)| *name = to);
                }
                Action::Replace(_)
                | Action::SetLevel(_)
                | Action::Relabel(_)
                | Action::Drop
                | Action::Sample(_)
                | Action::Throttle { .. } => {}
            }
        }
        row
    }
}

impl ReplayedRow<'_> {
    fn replace(&mut self, replacer: &Replacer, labels: &Labels) {
        let mut texts = vec![RowText::line(&self.line)];
        texts.extend(self.metadata.iter().map(|(name, value)| RowText::value(name, text(value))));
        texts.extend(replacer.named_labels(labels).into_iter().map(|(name, value)| RowText::value(name, value.into())));
        if replacer.replace_row(&mut texts, GROWTH_BYTES_MAX).is_err() {
            return;
        }
        let changes: Vec<Option<String>> = texts.into_iter().map(|text| text.new).collect();
        let values = self.metadata.iter_mut().map(|(_, value)| value);
        for (old, new) in std::iter::once(&mut self.line).chain(values).zip(changes) {
            if let Some(new) = new {
                *old = Cow::Owned(new.into_bytes());
            }
        }
    }

    /// The value that a label filter sees.
    fn field<'v>(&'v self, labels: &'v Labels, name: &str) -> Cow<'v, str> {
        let of_metadata = || self.metadata.iter().find(|(own, _)| *own == name).map(|(_, value)| text(value));
        let level = if name == DETECTED_LEVEL { self.level } else { None };
        labels.get(name).or(level).map(Cow::Borrowed).or_else(of_metadata).unwrap_or_default()
    }
}
