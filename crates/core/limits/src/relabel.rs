//! Prometheus' relabelling: steps that change, keep or drop a set of labels.
//!
//! Format and semantics follow
//! <https://prometheus.io/docs/prometheus/latest/configuration/configuration/#relabel_config>. Labels that begin with
//! `__` are not special: Prometheus removes them only in target discovery, which does not exist here.

use std::collections::BTreeMap;

use md5::{Digest, Md5};
use regex::Regex;
use serde::{Deserialize, Serialize};
use skald_model::is_label_name;

use crate::WholeRegex;

/// A validated sequence of relabelling steps.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(try_from = "Vec<Step>")]
pub struct Relabeling(Vec<Step>);

/// One step as written in a file. Fields that the action does not use keep the values of [`Step::default`].
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct Step {
    action: Action,
    /// Labels whose values are joined by the separator to form the input. A missing label is empty.
    source_labels: Vec<String>,
    separator: String,
    regex: WholeRegex,
    modulus: u64,
    /// The label to set or to compare with; for `replace` a template.
    target_label: String,
    /// The template of the value, for `labelmap` of the name.
    replacement: String,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Action {
    #[default]
    Replace,
    Keep,
    Drop,
    KeepEqual,
    DropEqual,
    HashMod,
    LabelMap,
    LabelDrop,
    LabelKeep,
    Lowercase,
    Uppercase,
}

impl Default for Step {
    fn default() -> Self {
        Self {
            action: Action::Replace,
            source_labels: Vec::new(),
            separator: ";".to_owned(),
            regex: WholeRegex::new("(.*)").expect("a regular expression"),
            modulus: 0,
            target_label: String::new(),
            replacement: "$1".to_owned(),
        }
    }
}

impl Relabeling {
    /// Whether there is no step.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Relabels `labels`. Returns false if the set is dropped, by a step or because no label is left.
    pub fn apply(&self, labels: &mut BTreeMap<String, String>) -> bool {
        self.0.iter().all(|step| step.apply(labels)) && !labels.is_empty()
    }

    /// Relabels `labels` as if no step dropped them.
    pub fn apply_without_drops(&self, labels: &mut BTreeMap<String, String>) {
        for step in &self.0 {
            step.apply(labels);
        }
    }
}

impl TryFrom<Vec<Step>> for Relabeling {
    type Error = String;

    fn try_from(steps: Vec<Step>) -> Result<Self, String> {
        for (i, step) in steps.iter().enumerate() {
            step.check().map_err(|problem| format!("relabelling step {}: {problem}", i + 1))?;
        }
        Ok(Self(steps))
    }
}

impl Step {
    /// Rejects the steps that Prometheus rejects.
    fn check(&self) -> Result<(), String> {
        use Action::{DropEqual, HashMod, KeepEqual, LabelDrop, LabelKeep, LabelMap, Lowercase, Replace, Uppercase};
        if let Some(name) = self.source_labels.iter().find(|name| !is_label_name(name)) {
            return Err(format!("source_labels: '{name}' is not a valid label name"));
        }
        let (target, replacement) = (&self.target_label, &self.replacement);
        let named = match self.action {
            Replace => is_name_template(target),
            HashMod | Lowercase | Uppercase | KeepEqual | DropEqual => is_label_name(target),
            _ => true,
        };
        if !named {
            return Err(format!("target_label: '{target}' is not a valid label name"));
        }
        if self.action == LabelMap && !is_name_template(replacement) {
            return Err(format!("replacement: '{replacement}' is not a valid label name"));
        }
        if self.action == HashMod && self.modulus == 0 {
            return Err("modulus must be greater than 0".to_owned());
        }
        let Self { action, source_labels, target_label, regex, .. } = self.clone();
        let (allowed, takes) = match action {
            KeepEqual | DropEqual => {
                (Self { action, source_labels, target_label, ..Self::default() }, "only source_labels and target_label")
            }
            LabelDrop | LabelKeep => (Self { action, regex, ..Self::default() }, "only regex"),
            Lowercase | Uppercase => {
                (Self { replacement: Self::default().replacement, ..self.clone() }, "no replacement")
            }
            _ => return Ok(()),
        };
        if *self == allowed { Ok(()) } else { Err(format!("this action takes {takes}")) }
    }

    fn apply(&self, labels: &mut BTreeMap<String, String>) -> bool {
        let of = |name: &String| labels.get(name).map_or("", String::as_str);
        let source = self.source_labels.iter().map(of).collect::<Vec<_>>().join(&self.separator);
        let target = &self.target_label;
        match self.action {
            Action::Keep => return self.regex.is_match(&source),
            Action::Drop => return !self.regex.is_match(&source),
            Action::KeepEqual => return of(target) == source,
            Action::DropEqual => return of(target) != source,
            Action::Replace => {
                if let Some([name, value]) = self.regex.expand(&source, [target, &self.replacement]) {
                    set(labels, name, value);
                }
            }
            Action::Lowercase => set(labels, target.clone(), source.to_lowercase()),
            Action::Uppercase => set(labels, target.clone(), source.to_uppercase()),
            Action::HashMod => {
                // The last eight bytes, as Prometheus has it.
                let hash = u128::from_be_bytes(Md5::digest(&source).into()) as u64;
                set(labels, target.clone(), (hash % self.modulus).to_string());
            }
            Action::LabelMap => {
                for (name, value) in labels.clone() {
                    if let Some([name]) = self.regex.expand(&name, [&self.replacement]) {
                        set(labels, name, value);
                    }
                }
            }
            Action::LabelDrop => labels.retain(|name, _| !self.regex.is_match(name)),
            Action::LabelKeep => labels.retain(|name, _| self.regex.is_match(name)),
        }
        true
    }
}

/// Sets a label, or removes it if the value is empty. Ignores invalid names, which templates can produce.
fn set(labels: &mut BTreeMap<String, String>, name: String, value: String) {
    if value.is_empty() {
        labels.remove(&name);
    } else if is_label_name(&name) {
        labels.insert(name, value);
    }
}

/// Whether `template` can expand to a label name once `$1` and `${name}` are replaced.
fn is_name_template(template: &str) -> bool {
    let group = Regex::new(r"\$(?:\{[0-9A-Za-z_]+\}|[0-9A-Za-z_]+)").expect("a regular expression");
    is_label_name(&group.replace_all(template, "_"))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `a=b c=d` as labels.
    fn labels(text: &str) -> BTreeMap<String, String> {
        let pair = |pair: &str| pair.split_once('=').map(|(name, value)| (name.to_owned(), value.to_owned()));
        text.split_whitespace().filter_map(pair).collect()
    }

    #[test]
    fn steps() {
        // (steps, labels before, labels after; empty: dropped)
        for (steps, before, after) in [
            ("[]", "a=1", "a=1"),
            // replace: the whole value must match, and nothing happens when it does not.
            ("[{source_labels: [a], target_label: b}]", "a=foo", "a=foo b=foo"),
            ("[{source_labels: [a], regex: f(.*), target_label: b, replacement: '${1}x$1'}]", "a=foo", "a=foo b=ooxoo"),
            ("[{source_labels: [a], regex: o, target_label: b}]", "a=foo b=1", "a=foo b=1"),
            ("[{source_labels: [a], regex: 'x|fo', target_label: b}]", "a=foo", "a=foo"),
            ("[{source_labels: [a, none, b], target_label: c}]", "a=1 b=2", "a=1 b=2 c=1;;2"),
            ("[{source_labels: [a, b], separator: '', target_label: c}]", "a=1 b=2", "a=1 b=2 c=12"),
            (
                "[{source_labels: [a], regex: '(?P<n>.)(.*)', target_label: '${n}_x', replacement: $2}]",
                "a=foo",
                "a=foo f_x=oo",
            ),
            ("[{source_labels: [a], target_label: '$1'}]", "a=1st", "a=1st"),
            ("[{target_label: b, replacement: eu}]", "a=1", "a=1 b=eu"),
            // An empty value is no label, whether the template, the group or the source is empty.
            ("[{target_label: a, replacement: ''}]", "a=1 b=2", "b=2"),
            ("[{source_labels: [b], regex: (x)?.*, target_label: a}]", "a=1 b=2", "b=2"),
            ("[{source_labels: [none], target_label: a}]", "a=1 b=2", "b=2"),
            ("[{source_labels: [none], regex: .+, target_label: a}]", "a=1 b=2", "a=1 b=2"),
            ("[{source_labels: [a], regex: (.*), target_label: a, replacement: $1x$2}]", "a=1 b=2", "b=2"),
            // keep and drop
            ("[{action: keep, source_labels: [a], regex: 1|2}]", "a=2", "a=2"),
            ("[{action: keep, source_labels: [a], regex: 1|2}]", "a=12", ""),
            ("[{action: drop, source_labels: [a], regex: 1|2}]", "a=2", ""),
            ("[{action: drop, source_labels: [a], regex: 1|2}]", "a=12", "a=12"),
            ("[{action: drop, source_labels: [none], regex: ''}]", "a=1", ""),
            ("[{action: keepequal, source_labels: [a], target_label: b}]", "a=1 b=1", "a=1 b=1"),
            ("[{action: keepequal, source_labels: [a], target_label: b}]", "a=1", ""),
            ("[{action: dropequal, source_labels: [a], target_label: b}]", "a=1 b=1", ""),
            ("[{action: dropequal, source_labels: [a], target_label: b}]", "a=1 b=2", "a=1 b=2"),
            // hashmod: the numbers are Prometheus'.
            ("[{action: hashmod, source_labels: [c], target_label: d, modulus: 1000}]", "c=baz", "c=baz d=976"),
            ("[{action: hashmod, source_labels: [a, b], target_label: d, modulus: 1000}]", "a=a b=b", "a=a b=b d=74"),
            // names
            ("[{action: labelmap, regex: meta_(.+)}]", "meta_a=1 meta_2=2 b=3", "meta_a=1 meta_2=2 b=3 a=1"),
            ("[{action: labelmap, regex: m_(.+), replacement: x_$1}]", "m_a=1", "m_a=1 x_a=1"),
            ("[{action: labeldrop, regex: a.*}]", "a=1 ab=2 ba=3", "ba=3"),
            ("[{action: labelkeep, regex: a.*}]", "a=1 ab=2 ba=3", "a=1 ab=2"),
            ("[{action: labelkeep, regex: x}]", "a=1", ""),
            // case
            ("[{action: lowercase, source_labels: [a], target_label: b}]", "a=FoO", "a=FoO b=foo"),
            ("[{action: uppercase, source_labels: [a], target_label: a}]", "a=FoO", "a=FOO"),
            // The second step sees the output of the first. The `__` prefix is not special.
            (
                "[{source_labels: [a], target_label: __tmp}, {action: drop, source_labels: [__tmp], regex: '2'}]",
                "a=1",
                "a=1 __tmp=1",
            ),
            ("[{target_label: b, replacement: x}, {action: keep, source_labels: [b], regex: y}]", "a=1", ""),
        ] {
            let relabeling: Relabeling = yaml_serde::from_str(steps).unwrap_or_else(|error| panic!("{steps}: {error}"));
            let mut got = labels(before);
            let kept = relabeling.apply(&mut got);
            assert_eq!(kept, !after.is_empty(), "{steps} of {before}");
            assert!(!kept || got == labels(after), "{steps} of {before}: {got:?}");
            // The printed configuration parses back to the same steps.
            let shown = yaml_serde::to_string(&relabeling).unwrap();
            assert_eq!(yaml_serde::from_str::<Relabeling>(&shown).unwrap(), relabeling, "{shown}");
        }
    }

    #[test]
    fn invalid_steps_are_rejected() {
        for (step, expect) in [
            ("{}", "step 2: target_label: '' is not a valid label name"),
            ("{target_label: a-b}", "target_label: 'a-b' is not a valid label name"),
            ("{target_label: '${a'}", "target_label: '${a' is not a valid label name"),
            ("{target_label: 'a$'}", "target_label: 'a$' is not a valid label name"),
            ("{action: lowercase, source_labels: [a]}", "target_label: ''"),
            ("{action: keepequal, target_label: $1}", "target_label: '$1'"),
            ("{action: hashmod, target_label: a}", "modulus must be greater than 0"),
            ("{action: labelmap, replacement: a.$1}", "replacement: 'a.$1' is not a valid label name"),
            ("{action: keep, source_labels: [a b]}", "source_labels: 'a b' is not a valid label name"),
            ("{action: dropequal, target_label: a, regex: x}", "takes only source_labels and target_label"),
            ("{action: labeldrop, source_labels: [a]}", "takes only regex"),
            ("{action: uppercase, target_label: a, replacement: x}", "takes no replacement"),
            ("{action: rename}", "unknown variant `rename`"),
            ("{action: keep, regex: '('}", "'(' is not a valid regular expression"),
            ("{action: keep, sources: [a]}", "unknown field `sources`"),
        ] {
            let text = format!("[{{target_label: a}}, {step}]");
            let error = yaml_serde::from_str::<Relabeling>(&text).unwrap_err().to_string();
            assert!(error.contains(expect), "{step}: {error}");
        }
    }
}
