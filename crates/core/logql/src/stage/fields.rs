//! `| fields`: makes labels of the fields that plain search finds. It never fails.

use super::{Needed, RowContext, line_fields};
use crate::{
    field_names, label_names,
    row::{NameId, Names},
    syntax::ast::Extraction,
};

/// The stage without arguments, which takes all fields of the line.
#[derive(Clone, Debug)]
pub(crate) struct Fields {
    needed: Needed,
}

impl Fields {
    pub(super) fn new(needed: Needed, names: &mut Names) -> Self {
        for label in needed.texts(names).unwrap_or_default() {
            label_names::origins(&label).for_each(|name| _ = names.id(name));
        }
        Self { needed }
    }

    /// Sets each label to the first value of its field that is not empty.
    pub(super) fn run(&self, row: &mut RowContext<'_>) {
        let RowContext { labels, names, base, .. } = row;
        line_fields(row.line.get(row.original), &mut |field| {
            if field.value.is_empty() {
                return;
            }
            // The fields that can give a needed label have their numbers, and all others would only fill the table.
            let name = match self.needed {
                Needed::All => names.key(field.name.as_bytes()),
                Needed::Some { .. } => names.find(&field_names::label(field.name)),
            };
            let name = name.map(|name| labels.parsed_name(base, names, name));
            if let Some(name) = name.filter(|&name| self.needed.contains(name) && !labels.has_parsed(name)) {
                labels.add_parsed(name, field.value);
            }
        });
    }
}

/// `| fields label="field", …`
#[derive(Clone, Debug)]
pub(crate) struct Bindings(Vec<Binding>);

#[derive(Clone, Debug)]
struct Binding {
    label: NameId,
    from_labels: Vec<NameId>,
    from_line: Vec<String>,
    /// The value in the current row, or nothing.
    value: Vec<u8>,
}

impl Extraction {
    /// Returns the labels from which this argument of `fields` takes its value, if a row has one of them.
    pub fn bound_labels(&self) -> Vec<String> {
        let mut labels = field_names::as_labels(&field_names::of_key(&self.source));
        labels.retain(|label| !label_names::is_reserved(label));
        labels
    }

    /// Returns the names that otherwise [select](field_names::selects) its field in the line.
    pub fn bound_fields(&self) -> Vec<String> {
        let name = field_names::of_key(&self.source);
        label_names::origins(&name).filter(|name| !name.is_empty()).map(str::to_owned).collect()
    }
}

impl Bindings {
    /// Returns `None` if no argument names a field.
    pub(super) fn new(bindings: &[Extraction], names: &mut Names) -> Option<Self> {
        let compile = |binding: &Extraction| Binding {
            label: names.id(&binding.label),
            from_labels: binding.bound_labels().iter().map(|label| names.id(label)).collect(),
            from_line: binding.bound_fields(),
            value: Vec::new(),
        };
        let bindings: Vec<_> = bindings.iter().map(compile).filter(|binding| !binding.from_line.is_empty()).collect();
        (!bindings.is_empty()).then_some(Self(bindings))
    }

    /// Sets each label to the first value of its field that is not empty. Labels and metadata come before the line.
    pub(super) fn run(&mut self, row: &mut RowContext<'_>) {
        let RowContext { labels, names, base, .. } = row;
        let mut reservation = skald_job::Reservation::default();
        let mut bytes = 0;
        let mut take = |binding: &mut Binding, value: &[u8]| {
            skald_job::spend(value.len());
            bytes += value.len();
            reservation.grow_to(bytes);
            binding.value = value.to_vec();
        };
        for binding in &mut self.0 {
            let mut values = binding.from_labels.iter().filter_map(|&label| labels.get_text(base, label));
            let value = values.find(|value| !value.is_empty());
            take(binding, value.unwrap_or_default().as_bytes());
        }
        if self.0.iter().any(|binding| binding.value.is_empty()) {
            line_fields(row.line.get(row.original), &mut |field| {
                skald_job::spend(self.0.len() * field.name.len());
                for binding in self.0.iter_mut().filter(|binding| binding.value.is_empty()) {
                    if binding.from_line.iter().any(|wanted| field_names::selects(wanted, field.name)) {
                        take(binding, field.value);
                    }
                }
            });
        }
        for binding in self.0.iter_mut().filter(|binding| !binding.value.is_empty()) {
            skald_job::spend(labels.parsed_len());
            let label = labels.parsed_name(base, names, binding.label);
            labels.set_parsed(label, &std::mem::take(&mut binding.value));
        }
    }
}
