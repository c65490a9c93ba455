//! Tracks the labels that are used after a stage, so that parsers extract only those.

use skald_template::Template;
use smallvec::SmallVec;

use super::template::{self, LABEL_FILE, LINE_FILE};
use crate::{
    label_names,
    row::{ERROR, ERROR_DETAILS, NameId, Names},
    syntax::ast::{LabelFilter, LabelFormatSource, NameOrMatcher, Stage, Unwrap},
};

/// A set of labels, or all labels.
#[derive(Clone, Debug, PartialEq)]
pub enum Needed {
    All,
    Some {
        labels: SmallVec<NameId, 8>,
        /// Whether errors are used. If so, parsers must read to the end of the line.
        errors: bool,
    },
}

impl Needed {
    pub fn none() -> Self {
        Self::Some { labels: SmallVec::new(), errors: false }
    }

    pub fn add(&mut self, name: NameId) {
        if let Self::Some { labels, errors } = self {
            skald_job::spend(labels.len());
            if name == ERROR || name == ERROR_DETAILS {
                *errors = true;
            } else if !labels.contains(&name) {
                labels.push(name);
            }
        }
    }

    pub(crate) fn contains(&self, name: NameId) -> bool {
        match self {
            Self::All => true,
            Self::Some { labels, .. } => labels.contains(&name),
        }
    }

    /// Returns whether a parsed label is needed, either under its own name or with the suffix `_extracted`.
    pub(super) fn may_come_from(&self, label: NameId, names: &Names) -> bool {
        let Self::Some { labels, .. } = self else { return true };
        skald_job::spend(labels.len());
        let text = names.text(label);
        labels.contains(&label) || labels.iter().any(|other| label_names::original(names.text(*other)) == Some(&**text))
    }

    /// Returns false if the label of `key` is not needed, without interning it. A line may have thousands of keys that
    /// occur nowhere else.
    pub(super) fn may_come_from_key(&self, key: &[u8], names: &Names) -> bool {
        let Self::Some { labels, .. } = self else { return true };
        skald_job::spend(labels.len());
        let mut origins = labels.iter().flat_map(|label| label_names::origins(names.text(*label)));
        origins.any(|name| label_names::may_sanitize_to(key, name))
    }

    /// Returns the names of the labels, or `None` for all labels.
    pub(crate) fn texts(&self, names: &Names) -> Option<Vec<String>> {
        match self {
            Self::All => None,
            Self::Some { labels, .. } => Some(labels.iter().map(|label| names.text(*label).to_string()).collect()),
        }
    }

    /// Returns the memory of a copy together with its [`Needed::texts`].
    pub(super) fn bytes(&self, names: &Names) -> usize {
        match self {
            Self::All => 0,
            Self::Some { labels, .. } => {
                labels.iter().map(|label| 2 * size_of::<String>() + names.text(*label).len()).sum()
            }
        }
    }

    /// Returns whether no label or error is needed, so that a parser can be skipped.
    pub(crate) fn nothing(&self) -> bool {
        matches!(self, Self::Some { labels, errors: false } if labels.is_empty())
    }

    /// Converts the set needed after `stage` into the set needed before it.
    pub(crate) fn before(&mut self, stage: &Stage, names: &mut Names) -> Result<(), String> {
        match stage {
            Stage::LabelFilter(filter) => self.add_filter(filter, names),
            Stage::LineFormat(template) => self.add_template(&template::parse(LINE_FILE, template, names)?),
            Stage::LabelFormat(formats) => {
                for format in formats {
                    match &format.source {
                        LabelFormatSource::Label(source) => self.add(names.id(source)),
                        LabelFormatSource::Template(template) => {
                            self.add_template(&template::parse(LABEL_FILE, template, names)?);
                        }
                    }
                }
            }
            Stage::Fields(bindings) => {
                bindings.iter().flat_map(|binding| binding.bound_labels()).for_each(|label| self.add(names.id(&label)));
            }
            Stage::Drop(items) => {
                for item in items {
                    if let NameOrMatcher::Matcher(matcher) = item {
                        self.add(names.id(matcher.name()));
                    }
                }
            }
            Stage::Keep(items) => {
                // Unlisted labels are removed here, so later stages cannot need them. Errors survive.
                let errors = !matches!(self, Self::Some { errors: false, .. });
                *self = Self::Some { labels: SmallVec::new(), errors };
                items.iter().for_each(|item| self.add(names.id(item.name())));
            }
            Stage::LineFilter(_)
            | Stage::Search(_)
            | Stage::Json(_)
            | Stage::Logfmt { .. }
            | Stage::Regexp(_)
            | Stage::Pattern(_)
            | Stage::Result(_)
            | Stage::Unpack
            | Stage::Decolorize => {}
        }
        Ok(())
    }

    /// Adds the labels that an unwrap reads.
    pub fn add_unwrap(&mut self, unwrap: &Unwrap, names: &mut Names) {
        self.add(names.id(&unwrap.label));
        for filter in &unwrap.filters {
            self.add_filter(filter, names);
        }
    }

    pub(crate) fn add_filter(&mut self, filter: &LabelFilter, names: &mut Names) {
        match filter {
            LabelFilter::Matcher(matcher) => self.add(names.id(matcher.name())),
            LabelFilter::Number(c) => self.add(names.id(&c.name)),
            LabelFilter::Duration(c) => self.add(names.id(&c.name)),
            LabelFilter::Bytes(c) => self.add(names.id(&c.name)),
            LabelFilter::Ip { name, .. } => self.add(names.id(name)),
            LabelFilter::In(inner) => self.add(names.id(&inner.name)),
            LabelFilter::And(filters) | LabelFilter::Or(filters) => {
                filters.iter().for_each(|filter| self.add_filter(filter, names));
            }
        }
    }

    fn add_template(&mut self, template: &Template) {
        match template.labels() {
            Some(labels) => labels.iter().for_each(|id| self.add(NameId(id.0))),
            None => *self = Self::All,
        }
    }
}
