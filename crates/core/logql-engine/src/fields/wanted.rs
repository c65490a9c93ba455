//! The paths of stored lines that a query reads. Storage finds their columns, and hides all others from its parsers.

use skald_logql::{
    label_names::stem,
    stage::{
        line_fields::json::WRAPPER_KEY,
        path::{self, Step},
    },
    syntax::ast::Stage,
};
use skald_model::{Wanted, WantedPaths};

use super::{parser::Input, roles::FieldPlan};

impl FieldPlan {
    /// Returns whether its parsers or its search find their columns by their paths.
    pub fn reads_paths(&self) -> bool {
        of_parsers(self).is_some()
            || self.search.iter().flat_map(|terms| &terms.list).any(|term| !term.names().is_empty())
    }
}

/// Returns the paths that the parsers of `plan` read, or `None` if that is any, or the text between them.
pub(super) fn of_parsers(plan: &FieldPlan) -> Option<WantedPaths> {
    // Only a shape shows the parts of a line within a line.
    let has_inner_line = plan.parsers.values().any(|parser| matches!(parser.input, Input::Label(_)));
    if !plan.parses_lines() || plan.parses_text() || plan.decolorizes || plan.unpacks || has_inner_line {
        return None;
    }
    let mut wanted = WantedPaths::default();
    if plan.reads_any_format() {
        wanted = of_fields(plan.field_names()?.iter().map(String::as_str));
    }
    // The line of any other parser is a used label.
    for parser in plan.parsers.values().filter(|parser| parser.input == Input::Stored) {
        let (extractions, is_json) = match &parser.stage {
            Stage::Json(extractions) => (extractions, true),
            Stage::Logfmt { extractions, .. } if parser.is_lenient_logfmt() => (extractions, false),
            Stage::Fields(_) => continue,
            _ => return None,
        };
        if extractions.is_empty() {
            for (name, _) in plan.used_labels()? {
                let letters = Wanted::letters(name);
                wanted.add(stem(name), if is_json { Wanted::Label(letters) } else { Wanted::Pair(letters) });
            }
        }
        for extraction in extractions {
            let source = match is_json {
                true => Wanted::Path(keys_of(&extraction.source)?),
                false => Wanted::Pair(Wanted::letters(&path::parse_key(&extraction.source).ok()?)),
            };
            wanted.add(stem(&extraction.label), source);
        }
    }
    Some(wanted)
}

/// Returns the paths in which the reader of fields may find the fields with these `names`.
pub(super) fn of_fields<'n>(names: impl IntoIterator<Item = &'n str>) -> WantedPaths {
    let mut wanted = WantedPaths::default();
    wanted.add(WRAPPER_KEY, Wanted::Wrapper(WRAPPER_KEY.to_owned()));
    names.into_iter().for_each(|name| wanted.add(stem(name), Wanted::Field(Wanted::letters(name))));
    wanted
}

/// Returns the keys of the path of an extraction, up to its first array. Returns `None` if it begins with one.
fn keys_of(source: &str) -> Option<Vec<String>> {
    let steps = path::parse(source).ok()?.into_iter();
    let keys: Vec<String> =
        steps.map_while(|step| if let Step::Field(key) = step { Some(key) } else { None }).collect();
    (!keys.is_empty()).then_some(keys)
}
