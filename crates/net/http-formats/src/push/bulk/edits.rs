//! VictoriaLogs' edits of documents: fields that are ignored, added, kept as JSON or freed of colours.
//!
//! No value of these options fails a request, because Elasticsearch's clients may send anything under their names.

use std::{borrow::Cow, collections::BTreeSet, ops::Bound};

use super::Budget;
use crate::push::{
    Pair, PushBodyError, pair_bytes,
    reader::{Kind, Reader},
};

/// The beginning of an ANSI sequence.
const COLOUR_START: &str = "\x1b[";

/// The edits of all documents of a request.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Edits {
    /// Fields that are not stored.
    pub(super) ignored: FieldSet,
    /// Fields that lose their ANSI colours.
    pub(super) decolorized: FieldSet,
    /// Objects that are not flattened.
    pub(super) preserved: FieldSet,
    /// Fields that are added, in place of any with the same name.
    pub(super) extra: Vec<(String, String)>,
}

/// Names of fields. One that ends in `*` stands for all names with that beginning.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct FieldSet {
    names: BTreeSet<String>,
    /// None of these begins with another, so only the last one that sorts before a name can match it.
    prefixes: BTreeSet<String>,
}

impl FieldSet {
    pub(super) fn new(mut patterns: Vec<&str>) -> Self {
        let mut set = Self::default();
        patterns.sort_unstable_by_key(|pattern| pattern.len());
        for pattern in patterns {
            match pattern.strip_suffix('*') {
                Some(prefix) if set.has_prefix_of(prefix) => {}
                Some(prefix) => _ = set.prefixes.insert(prefix.to_owned()),
                None => _ = set.names.insert(pattern.to_owned()),
            }
        }
        set
    }

    pub(super) fn contains(&self, name: &str) -> bool {
        self.names.contains(name) || self.has_prefix_of(name)
    }

    fn has_prefix_of(&self, name: &str) -> bool {
        let mut before = self.prefixes.range::<str, _>((Bound::Unbounded, Bound::Included(name)));
        before.next_back().is_some_and(|prefix| name.starts_with(prefix))
    }
}

impl Edits {
    /// Removes the colours of the field `name`, if it is chosen for that.
    pub(super) fn decolorize(&self, name: &str, value: &mut Cow<'_, str>) {
        if !self.decolorized.contains(name) || !value.contains(COLOUR_START) {
            return;
        }
        let mut parts = value.split(COLOUR_START);
        let mut plain = parts.next().unwrap_or_default().to_owned();
        for part in parts {
            let rest = part.trim_start_matches(|c: char| c.is_ascii_digit() || c == ';');
            match rest.strip_prefix(|c: char| c.is_ascii_alphabetic()) {
                Some(text) => plain.push_str(text),
                None => plain.extend([COLOUR_START, part]),
            }
        }
        *value = Cow::Owned(plain);
    }

    /// Adds the extra fields to `fields`.
    pub(super) fn add_extra<'a>(
        &'a self,
        fields: &mut Vec<Pair<'a>>,
        budget: &mut Budget<'_>,
    ) -> Result<(), PushBodyError> {
        for (name, value) in &self.extra {
            let pair = (Cow::from(name), Cow::from(value));
            budget.add(pair_bytes(&pair) + name.len() + value.len())?;
            fields.retain(|(field, _)| field != name);
            fields.push(pair);
        }
        Ok(())
    }

    pub(super) fn is_extra(&self, name: &str) -> bool {
        self.extra.iter().any(|(extra, _)| extra == name)
    }

    /// Copies the next object, whose own name is `parent`, without the ignored fields in its first `depth` levels.
    pub(super) fn copy_kept(
        &self,
        reader: &mut Reader<'_>,
        parent: &str,
        depth: usize,
        out: &mut Vec<u8>,
    ) -> Result<(), PushBodyError> {
        out.push(b'{');
        let mut separator = "";
        reader.members(|reader, key| {
            let name = if parent.is_empty() { key.to_string() } else { [parent, &key].join(".") };
            let is_nested = matches!(reader.kind()?, Kind::Object) && depth > 1 && !self.preserved.contains(&name);
            if !is_nested && self.ignored.contains(&name) {
                return reader.skip().map(drop);
            }
            out.extend_from_slice(format!("{separator}{}:", serde_json::Value::from(&*key)).as_bytes());
            separator = ",";
            if is_nested {
                return self.copy_kept(reader, &name, depth - 1, out);
            }
            out.extend_from_slice(reader.skip()?);
            Ok(())
        })?;
        out.push(b'}');
        Ok(())
    }
}
