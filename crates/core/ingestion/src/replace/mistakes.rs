//! Mistakes that let a rule compile but not do what it says.

use skald_go_compat::regexp::{TextRegex, backslash_mistake};
use skald_limits::IngestionRule;

use crate::{aliases::alias_mistake, set_level::mapping_mistake};

const BACKSPACE: &str = r"it has a backspace, which is what \b means in double quotes; use single quotes or \\b";
const LAST_LINE_BREAK: &str = r"it ends with a line break, as a YAML block does; begin the block with |- or >-";
const LINE_BREAK: &str =
    r"it has a line break, which must be in the text too; keep it on one line, with \n if you mean one";
const VARIABLE: &str = "it has a variable that was not expanded, see -config.expand-env";

/// Returns the reason why `pattern` would match next to nothing.
pub(super) fn in_pattern(pattern: &str) -> Option<&'static str> {
    [(pattern.contains('\u{8}'), BACKSPACE), (pattern.ends_with(['\n', '\r']), LAST_LINE_BREAK)]
        .into_iter()
        .find_map(|(is_made, text)| is_made.then_some(text))
}

/// Returns the first group that `replacement` refers to and `regex` lacks.
pub(super) fn missing_group<'r>(regex: &TextRegex, replacement: &'r str) -> Option<&'r str> {
    let references = replacement.split("$$").flat_map(|part| part.split('$').skip(1));
    let names = references.filter_map(|rest| match rest.strip_prefix('{') {
        Some(braced) => braced.split_once('}').map(|(name, _)| name),
        None => rest.split(|c: char| c != '_' && !c.is_ascii_alphanumeric()).next(),
    });
    names.filter(|name| !name.is_empty()).find(|name| !regex.has_group(name))
}

/// Describes the parts of valid `rules` that are probably not meant. Each text starts with the key.
pub fn rule_warnings(rules: &[IngestionRule]) -> Vec<String> {
    let mut warnings = Vec::new();
    for (index, rule) in rules.iter().enumerate() {
        let regex = rule.regex.as_deref().unwrap_or_default();
        let steps = serde_json::to_value(&rule.relabel_configs).unwrap_or_default();
        let doubts = [
            ("regex", regex.contains('\n').then_some(LINE_BREAK)),
            ("regex", regex.replace(r"\$", "").contains("${").then_some(VARIABLE)),
            ("replacement", rule.replacement.as_deref().and_then(in_pattern)),
            ("replacement", rule.replacement.as_deref().and_then(backslash_mistake)),
            ("selector", rule.selector.as_deref().and_then(in_selector)),
            ("relabel_configs", steps.as_array().into_iter().flatten().find_map(in_relabel_step)),
            ("mapping", mapping_mistake(&rule.mapping)),
        ];
        warnings.extend(alias_mistake(index, rule));
        for (key, text) in doubts {
            warnings.extend(text.map(|text| format!("ingestion_rules[{index}].{key}: {text} (rule '{}')", rule.name)));
        }
    }
    warnings
}

fn in_selector(selector: &str) -> Option<&'static str> {
    let mut outside_backticks = selector.split('`').step_by(2);
    let has_backspace =
        selector.contains('\u{8}') || outside_backticks.any(|part| part.replace(r"\\", "").contains(r"\b"));
    has_backspace.then_some(r"it has a backspace, which is what \b means in double quotes; use backticks")
}

fn in_relabel_step(step: &serde_json::Value) -> Option<&'static str> {
    let pattern = step["regex"].as_str()?;
    let mut templates = ["replacement", "target_label"].into_iter().filter_map(|key| step[key].as_str());
    in_pattern(pattern).or_else(|| templates.find_map(backslash_mistake)).or_else(|| {
        // `$1` is the default, also for steps that replace nothing.
        let replacement = step["replacement"].as_str().filter(|text| *text != "$1")?;
        missing_group(&TextRegex::of_either_dialect(pattern).ok()?, replacement)
            .map(|_| "a replacement uses a group that its regex lacks")
    })
}
