//! The values and texts without which no row passes a pipeline.

use std::{cmp::Reverse, collections::HashMap};

use skald_model::LineCondition;

use crate::{
    analysis::reads_clock,
    ip::IpMatcher,
    label_names,
    matcher::{MatchOp, Matcher},
    plain_texts::plain_texts,
    required,
    syntax::ast::{CompareOp, LabelFilter, Stage},
};

/// Later stages give no clues, which bounds the work for a long pipeline.
const STAGES_MAX: usize = 16;

/// Every row that passes has one of the `signs` in the `subject`.
pub(super) struct Clue {
    pub(super) subject: Subject,
    pub(super) signs: Vec<Sign>,
}

/// The line or a label, as some stages leave it.
#[derive(Clone, PartialEq)]
pub(super) struct Subject {
    pub(super) stages: Vec<Stage>,
    pub(super) label: Option<String>,
}

#[derive(Clone, PartialEq, Eq, Hash)]
pub(super) enum Sign {
    /// The whole value.
    Value(Vec<u8>),
    /// The [`bits`] of the value as a number.
    Number(u64),
    /// A part, in any case of its ASCII letters.
    Text(Vec<u8>),
    /// An error on the row.
    Error,
}

impl Sign {
    pub(super) fn len(&self) -> usize {
        match self {
            Self::Value(bytes) | Self::Text(bytes) => bytes.len(),
            Self::Number(_) | Self::Error => size_of::<u64>(),
        }
    }
}

/// Returns the same bits for equal numbers, also for both zeros.
pub(super) fn bits(number: f64) -> u64 {
    (number + 0.0).to_bits()
}

/// Returns the position of each pipeline that has clues, with the one that the fewest others share.
pub(super) fn rarest(pipelines: &[&[Stage]]) -> Vec<(usize, Clue)> {
    let clues: Vec<Vec<Clue>> = pipelines.iter().map(|stages| clues_of(stages)).collect();
    let mut counts: HashMap<Sign, usize> = HashMap::new();
    for sign in clues.iter().flatten().flat_map(|clue| &clue.signs).filter(|sign| **sign != Sign::Error) {
        *counts.entry(sign.clone()).or_default() += 1;
    }
    let rank = |clue: &Clue| {
        let shared_by = clue.signs.iter().filter_map(|sign| counts.get(sign)).max();
        (shared_by, Reverse(clue.signs.iter().map(Sign::len).min()))
    };
    let best = clues.into_iter().map(|clues| clues.into_iter().min_by_key(rank));
    best.enumerate().filter_map(|(position, clue)| Some((position, clue?))).collect()
}

fn clues_of(stages: &[Stage]) -> Vec<Clue> {
    let mut clues = Vec::new();
    // The earlier stages that may change the line or the labels.
    let mut before: Vec<Stage> = Vec::new();
    // The current time differs between the pipelines.
    for stage in stages.iter().take(STAGES_MAX).take_while(|stage| !reads_clock(stage)) {
        match stage {
            Stage::LineFilter(filter) if !filter.op.is_negative() => {
                let changing = before.iter().rposition(Stage::changes_line).map_or(0, |last| last + 1);
                let subject = Subject { stages: before[..changing].to_vec(), label: None };
                let choices = text_choices(&required::found_by(filter));
                clues.extend(choices.into_iter().map(|signs| Clue { subject: subject.clone(), signs }));
            }
            Stage::LineFilter(_) | Stage::Search(_) => {}
            Stage::LabelFilter(filter) => {
                // The filter itself may set an error, which its other parts then see.
                let choices = label_choices(filter).into_iter().filter(|(name, _)| !label_names::is_reserved(name));
                for (name, signs) in choices.take(STAGES_MAX) {
                    clues.push(Clue {
                        subject: Subject { stages: before.clone(), label: Some(name.to_owned()) },
                        signs,
                    });
                }
                if !matches!(filter, LabelFilter::Matcher(_)) {
                    before.push(stage.clone());
                }
            }
            _ => before.push(stage.clone()),
        }
    }
    clues
}

/// Returns labels with sets of signs. A row that passes has a sign of each set.
fn label_choices(filter: &LabelFilter) -> Vec<(&str, Vec<Sign>)> {
    match filter {
        LabelFilter::Matcher(matcher) => {
            value_choices(matcher).into_iter().map(|signs| (matcher.name(), signs)).collect()
        }
        LabelFilter::Number(number) if number.op == CompareOp::Eq => {
            vec![(&number.name, vec![Sign::Number(bits(number.value))])]
        }
        LabelFilter::Ip { name, negative: false, pattern } => {
            let literal = IpMatcher::compile(pattern).ok().map(|ip| ip.literal()).filter(|text| !text.is_empty());
            Vec::from_iter(literal.map(|text| (&**name, vec![Sign::Text(text.into_bytes())])))
        }
        LabelFilter::Or(parts) => match &parts[..] {
            [error, other] if error.demands_error() => {
                let or_error = |(name, signs): (_, Vec<Sign>)| (name, [signs, vec![Sign::Error]].concat());
                label_choices(other).into_iter().map(or_error).collect()
            }
            _ => Vec::new(),
        },
        // The subject lacks an error that another part sets.
        LabelFilter::And(parts) => {
            parts.iter().flat_map(label_choices).filter(|(_, signs)| !signs.contains(&Sign::Error)).collect()
        }
        _ => Vec::new(),
    }
}

fn value_choices(matcher: &Matcher) -> Vec<Vec<Sign>> {
    match matcher.op() {
        MatchOp::Eq => vec![vec![Sign::Value(matcher.value().into())]],
        MatchOp::Re => match plain_texts(matcher.value()) {
            Some(texts) => vec![texts.into_iter().map(|text| Sign::Value(text.into())).collect()],
            None => text_choices(&required::regex_condition(matcher.value())),
        },
        MatchOp::Ne | MatchOp::NotRe => Vec::new(),
    }
}

/// Returns sets of signs. A text that meets `condition` has a sign of each set.
fn text_choices(condition: &LineCondition) -> Vec<Vec<Sign>> {
    match condition {
        LineCondition::Always => Vec::new(),
        LineCondition::Literal { bytes, case_insensitive } => {
            let certain = bytes.split(|byte| *case_insensitive && !byte.is_ascii()).filter(|part| !part.is_empty());
            certain.take(STAGES_MAX).map(|part| vec![Sign::Text(part.to_vec())]).collect()
        }
        LineCondition::All(parts) => parts.iter().flat_map(text_choices).collect(),
        LineCondition::Any(parts) => {
            let longest = |part| text_choices(part).into_iter().max_by_key(|signs| signs.iter().map(Sign::len).min());
            Vec::from_iter(parts.iter().map(longest).collect::<Option<Vec<_>>>().map(|sets| sets.concat()))
        }
    }
}
