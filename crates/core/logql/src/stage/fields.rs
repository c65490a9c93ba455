//! `| fields`: makes labels of the fields that plain search finds. It never fails.

use rapidhash::v3::rapidhash_v3;
use skald_go_compat::text;

use super::{
    Needed, RowContext,
    arrays::{self, ALL_VALUES},
    line_fields,
};
use crate::{
    field_names, label_names,
    row::{NameId, Names, Nesting},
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
    /// The [id](Nesting::ids) of its array, if it takes all values.
    array: Option<u64>,
    /// The values in the current row.
    values: Vec<String>,
}

impl Binding {
    fn takes_more(&self) -> bool {
        self.array.is_some() || self.values.is_empty()
    }
}

impl Extraction {
    /// Returns the field of this argument of `fields`, if it takes all values of that.
    pub fn with_all_values(&self) -> Option<String> {
        Some(field_names::merged(&field_names::of_key(self.source.strip_suffix(ALL_VALUES)?)).to_owned())
    }

    /// Returns the labels from which this argument of `fields` takes its value, if a row has one of them.
    pub fn bound_labels(&self) -> Vec<String> {
        let mut labels = match self.with_all_values() {
            Some(name) => field_names::as_labels(&name).iter().flat_map(|it| label_names::renamings(it)).collect(),
            None => field_names::as_labels(&field_names::of_key(&self.source)),
        };
        labels.retain(|label| !label_names::is_reserved(label));
        labels
    }

    /// Returns the names that [select](field_names::selects) its field in the line.
    pub fn bound_fields(&self) -> Vec<String> {
        if let Some(name) = self.with_all_values() {
            return if name.is_empty() { Vec::new() } else { label_names::renamings(&name).collect() };
        }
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
            array: binding.with_all_values().map(|name| rapidhash_v3(name.as_bytes())),
            values: Vec::new(),
        };
        let bindings: Vec<_> = bindings.iter().map(compile).filter(|binding| !binding.from_line.is_empty()).collect();
        (!bindings.is_empty()).then_some(Self(bindings))
    }

    /// Sets each label to the first value of its field that is not empty, or to all distinct ones. Labels and metadata
    /// come before the line.
    pub(super) fn run(&mut self, row: &mut RowContext<'_>) {
        let RowContext { labels, names, base, .. } = row;
        let mut reservation = skald_job::Reservation::default();
        let mut bytes = 0;
        let mut take = |binding: &mut Binding, value: &[u8]| {
            if value.is_empty() || !binding.takes_more() {
                return;
            }
            skald_job::spend(value.len());
            bytes += size_of::<String>() + value.len();
            reservation.grow_to(bytes);
            let mut valid = String::with_capacity(value.len());
            text::push(&mut valid, value, ' ');
            binding.values.push(valid);
        };
        for binding in &mut self.0 {
            binding.values.clear();
            for at in 0..binding.from_labels.len() {
                let value = labels.get_text(base, binding.from_labels[at]);
                take(binding, value.unwrap_or_default().as_bytes());
            }
        }
        if self.0.iter().any(Binding::takes_more) {
            line_fields(row.line.get(row.original), &mut |field| {
                skald_job::spend(self.0.len() * field.name.len());
                for binding in self.0.iter_mut().filter(|binding| binding.takes_more()) {
                    if binding.from_line.iter().any(|wanted| field_names::selects(wanted, field.name)) {
                        take(binding, field.value);
                    }
                }
            });
        }
        for binding in self.0.iter_mut().filter(|binding| !binding.values.is_empty()) {
            skald_job::spend(labels.parsed_len());
            let label = labels.parsed_name(base, names, binding.label);
            let mut values = std::mem::take(&mut binding.values);
            let Some(id) = binding.array else {
                labels.set_parsed(label, values[0].as_bytes());
                continue;
            };
            values.sort_unstable();
            values.dedup();
            labels.set_parsed(label, arrays::of_texts(&values).as_bytes());
            let nesting =
                Nesting { ids: [id].into_iter().collect(), lens: [values.len() as u32].into_iter().collect() };
            labels.mark_array(label, nesting);
        }
    }
}
