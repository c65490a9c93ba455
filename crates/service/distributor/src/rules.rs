//! Applies a tenant's ingestion rules to a parsed push, before admission sees it.
//!
//! The result borrows everything that the rules leave unchanged. Streams keep their positions, and [`RuleOutput::positions`]
//! maps the remaining entries back to the request.
//!
//! `edit` has the actions that change a stream, which is an `edited` copy. `levels` keeps the levels that rules set. `trial`
//! runs the rules on samples, for `skaldctl`.

mod edit;
mod edited;
mod levels;
mod trial;

use parking_lot::Mutex;
use skald_http_formats::push::{AcceptedTimes, Allowance, Origin, PushBody, PushStream};
use skald_ingestion::{Action, GrowthError, LevelSetter, LineId, Repeats, Rule, Throttle, json_field};
use skald_limits::Limits;
use skald_model::Timestamp;
use skald_usage::{Amount, Reason, Refusal};

pub(crate) use self::edited::label_set;
pub use self::trial::{Trial, TrialOutcome, TrialRow};
use self::{
    edit::Written,
    edited::{EditedStream, Sizes},
};
use crate::admission::{EntryRules, LevelDetector, RuleLevels, timestamps};

/// A push after the rules.
pub(crate) struct RuleOutput<'a> {
    pub(crate) streams: Vec<PushStream<'a>>,
    /// For each stream, the original positions of its entries.
    pub(crate) positions: Vec<Vec<u32>>,
    /// The levels that rules have set, for each stream up to the last one that has any.
    pub(crate) levels: Vec<RuleLevels>,
    /// The effect of each rule.
    pub(crate) effects: Vec<Effect>,
    /// The dropped lines by stream and rule.
    pub(crate) drops: Vec<(Refusal, Amount)>,
}

impl RuleOutput<'_> {
    /// Applies `increment_duplicate_timestamp` as if the rules had dropped no line of the `pushed` streams.
    pub(crate) fn increment_timestamps(&mut self, pushed: &[PushStream<'_>]) {
        for ((stream, positions), pushed) in self.streams.iter_mut().zip(&self.positions).zip(pushed) {
            let incremented: Vec<Timestamp> = timestamps::incremented(pushed).collect();
            for (entry, &position) in stream.entries.iter_mut().zip(positions) {
                entry.timestamp = incremented[position as usize];
            }
        }
    }
}

/// The effect of one rule on one push.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Effect {
    pub(crate) dropped_lines: u64,
    /// Bytes of the dropped lines, without their metadata.
    pub(crate) dropped_bytes: u64,
    pub(crate) changed_lines: u64,
}

/// Applies `rules` to the streams of `body`.
///
/// # Errors
/// If replacements add more than `growth_max` bytes, or `memory` runs out.
pub(crate) fn apply<'a>(
    rules: &[Rule],
    body: &'a PushBody<'a>,
    limits: &'a Limits,
    throttle: &Mutex<Throttle>,
    growth_max: usize,
    memory: &Allowance,
) -> Result<RuleOutput<'a>, GrowthError> {
    let (levels, written) = (LevelDetector::of_tenant(limits, body.origin), Written::new(growth_max, memory));
    let mut pass = Pass { origin: body.origin, limits, levels, throttle, repeats: Repeats::default(), written };
    let effects = vec![Effect::default(); rules.len()];
    let mut out =
        RuleOutput { streams: Vec::new(), positions: Vec::new(), levels: Vec::new(), effects, drops: Vec::new() };
    let mut dropped = Vec::new();
    for stream in &body.streams {
        let mut edited = EditedStream::new(stream, limits);
        for (rule, effect) in rules.iter().zip(&mut out.effects) {
            if edited.is_selectable() && rule.selector.matches_stream(&edited.labels) {
                let amount = pass.apply(rule, &mut edited, effect)?;
                dropped.extend((amount.lines > 0).then_some((rule, amount)));
            }
        }
        // Only now, because a later rule may replace a secret in the labels.
        out.drops.extend(dropped.drain(..).map(|(rule, amount)| (refusal(rule, &edited), amount)));
        if !edited.levels.is_empty() {
            levels::remove_overruled(&mut edited, &pass.written)?;
            out.levels.resize_with(out.streams.len(), Vec::new);
            out.levels.push(edited.levels);
        }
        out.streams.push(edited.stream);
        out.positions.push(edited.positions);
    }
    Ok(out)
}

fn refusal(rule: &Rule, edited: &EditedStream<'_>) -> Refusal {
    let reason = match rule.action {
        Action::Sample(_) => Reason::RuleSample,
        Action::Throttle { .. } => Reason::RuleThrottle,
        _ => Reason::RuleDrop,
    };
    let refusal = if edited.has_labels() { Refusal::of_stream(reason, &edited.labels) } else { Refusal::new(reason) };
    refusal.by_rule(&rule.name)
}

/// State shared by all streams of a push.
struct Pass<'p> {
    origin: Origin,
    limits: &'p Limits,
    levels: Option<LevelDetector<'p>>,
    throttle: &'p Mutex<Throttle>,
    repeats: Repeats,
    written: Written<'p>,
}

impl Pass<'_> {
    /// Returns the lines that `rule` drops.
    fn apply(
        &mut self,
        rule: &Rule,
        edited: &mut EditedStream<'_>,
        effect: &mut Effect,
    ) -> Result<Amount, GrowthError> {
        let mut selected = self.select(rule, edited);
        match &rule.action {
            Action::Drop => {}
            Action::Sample(ratio) => selected.retain(|&index| !edited.line_id(rule, index).is_in_sample(*ratio)),
            Action::Throttle { limit, by } => {
                // Hashing is the larger part of the work, and needs no lock.
                let group = (!by.is_empty()).then(|| LineId::group(&rule.name, &edited.labels, by));
                let id = |index| match group {
                    Some(group) => edited.line_id(rule, index).in_group(group, edited.stream.entries[index].timestamp),
                    None => edited.line_id(rule, index),
                };
                let mut sizes = Sizes::default();
                let mut size = |index| if limit.bytes.is_some() { sizes.of(&edited.stream, index) } else { 0 };
                let lines = Vec::from_iter(selected.iter().map(|&index| (index, id(index), size(index))));
                let mut throttle = self.throttle.lock();
                let excess =
                    lines.into_iter().filter(|&(_, id, bytes)| !throttle.keeps(id, bytes, *limit, &mut self.repeats));
                selected = excess.map(|(index, ..)| index).collect();
            }
            Action::Replace(replacer) => {
                // Otherwise the stream of a line would depend on the other lines in its push.
                let with_labels = !rule.selector.has_filters();
                effect.changed_lines += edit::replace(edited, replacer, &selected, with_labels, &mut self.written)?;
                selected.clear();
            }
            Action::Rename { from, to } => {
                effect.changed_lines += edit::rename(edited, from, to, &mut self.written)?;
                selected.clear();
            }
            Action::Relabel(relabeling) => {
                if let Some(changed) = edit::relabel(edited, relabeling) {
                    self.written.reserve(edited.labels.heap_bytes())?;
                    effect.changed_lines += changed;
                    selected.clear();
                }
            }
            Action::SetLevel(setter) => {
                let changes = self.new_levels(setter, edited, &selected);
                effect.changed_lines += levels::set(edited, &changes, &self.written)?;
                selected.clear();
            }
        }
        // The lines that are still selected are dropped.
        let dropped = Amount::of_lines(selected.len() as u64, edited.remove(&selected));
        effect.dropped_lines += dropped.lines;
        effect.dropped_bytes += dropped.bytes;
        Ok(dropped)
    }

    /// Returns the indexes of the entries that pass the rule's filters, in ascending order.
    fn select(&self, rule: &Rule, edited: &EditedStream<'_>) -> Vec<usize> {
        let (stream, indexes) = (&edited.stream, 0..edited.stream.entries.len());
        if !rule.selector.has_filters() {
            return indexes.collect();
        }
        let entries = self.entry_rules(edited);
        let is_selected = |&index: &usize| {
            let entry = &stream.entries[index];
            rule.selector.matches_line(&entry.line, |name| match edited.field(&entries, index, name) {
                // A document without a message, and a body that is a map, have their fields only in the line.
                value if value.is_empty() && matches!(self.origin, Origin::Otlp | Origin::Documents) => {
                    str::from_utf8(&entry.line).ok().and_then(|line| json_field(line, name)).unwrap_or(value)
                }
                value => value,
            })
        };
        indexes.filter(is_selected).collect()
    }

    /// Returns the index and the level of each of the `selected` entries for which `setter` has one.
    fn new_levels(
        &self,
        setter: &LevelSetter,
        edited: &EditedStream<'_>,
        selected: &[usize],
    ) -> Vec<(usize, &'static str)> {
        if !LevelSetter::applies_to(&edited.labels) {
            return Vec::new();
        }
        let entries = self.entry_rules(edited);
        let level =
            |index: usize| setter.level(&edited.stream.entries[index].line, |name| edited.field(&entries, index, name));
        selected.iter().filter_map(|&index| Some((index, level(index)?))).collect()
    }

    fn entry_rules<'s>(&'s self, edited: &'s EditedStream<'_>) -> EntryRules<'s> {
        // The time affects only the checks, which are not run here.
        EntryRules::new(self.limits, self.levels.as_ref(), &edited.labels, AcceptedTimes::ANY)
    }
}
