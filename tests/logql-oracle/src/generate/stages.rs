//! Generates selectors and pipelines.

use regex::escape;
use skald_logql::{
    LogExpr, MatchOp, Matcher,
    syntax::ast::{InnerQuery, LabelFilter, LabelFormat, LabelFormatSource, NameOrMatcher, ResultStage, Stage},
};
use skald_model::{RankOrder, Ranking};

use super::{
    Choices, Kind,
    example::Example,
    label_filters::{label_filter, matcher, without_error},
    line_filters::line_filter,
    parsers,
    search::search,
};
use crate::reference::{filter::ends_with_checked_comparison, quantity};

/// Number of filters that are drawn for one place, until the example passes one.
const DRAWS_MAX: usize = 6;

/// A log query while it is generated.
pub(super) struct Pipeline {
    pub(super) log: LogExpr,
    pub(super) example: Example,
    /// See [`Queries::is_for_server`](super::Queries::is_for_server).
    is_for_server: bool,
}

impl Pipeline {
    /// Begins with a selector that matches the example.
    pub(super) fn new(choices: &mut Choices<'_>, example: Example, is_for_server: bool) -> Self {
        Self { log: LogExpr { matchers: matchers(choices, &example), stages: Vec::new() }, example, is_for_server }
    }

    /// Adds up to `most` stages. Any may follow any other, but parsers and filters are the most frequent, as in real queries.
    pub(super) fn extend(&mut self, choices: &mut Choices<'_>, most: usize) {
        for _ in 0..choices.below(most + 1) {
            let kind = match choices.below(10) {
                0 => Kind::LineFilter,
                1 => Kind::Search,
                2..7 if !self.example.is_parsed => {
                    self.parse(choices);
                    continue;
                }
                2..8 => Kind::LabelFilter,
                _ => choices.pick(&Kind::inner()),
            };
            self.add(choices, kind);
        }
    }

    /// Adds a parser that suits the line, unless that is parsed. It may go on with a line that this one wraps.
    pub(super) fn parse(&mut self, choices: &mut Choices<'_>) {
        for depth in 0..2 {
            if self.example.is_parsed {
                return;
            }
            let kind = parsers::fitting(choices, &self.example.wanted.line);
            self.add(choices, kind);
            // The larger the share of a wrapped line, the more likely a query reads it.
            let Example { wanted, .. } = &self.example;
            let wrapped = wanted.parsed.values().filter(|value| is_line(value)).map(String::len).max().unwrap_or(0);
            if depth == 0
                && matches!(kind, Kind::Json | Kind::JsonPaths)
                && choices.below(wanted.line.len() + 1) < wrapped
            {
                self.add(choices, Kind::LineFormat);
            }
        }
    }

    /// Adds a stage of this kind, mostly one that the example passes.
    pub(super) fn add(&mut self, choices: &mut Choices<'_>, kind: Kind) {
        let mut stage = self.stage(choices, kind);
        for _ in 1..if choices.once_in(16) { 1 } else { DRAWS_MAX } {
            if !stage.is_filter() || self.example.clone().apply(&stage) {
                break;
            }
            stage = self.stage(choices, kind);
        }
        self.push(stage);
    }

    pub(super) fn push(&mut self, stage: Stage) {
        self.example.apply(&stage);
        self.log.stages.push(stage);
        // Most tests hand the tree to the engine, so it must have the checks that the parser would add.
        if ends_with_checked_comparison(&self.log.stages) {
            self.push(Stage::LabelFilter(without_error()));
        }
    }

    fn stage(&mut self, choices: &mut Choices<'_>, kind: Kind) -> Stage {
        let example = &mut self.example;
        let mut noted = |construct, stage| {
            choices.note(construct);
            stage
        };
        match kind {
            Kind::Json => noted("json", Stage::Json(Vec::new())),
            Kind::Fields => noted("fields", Stage::ALL_FIELDS),
            Kind::Bindings => parsers::bindings(choices, example),
            Kind::Unpack => noted("unpack", Stage::Unpack),
            Kind::Decolorize => noted("decolorize", Stage::Decolorize),
            Kind::LineFilter => Stage::LineFilter(line_filter(choices, example)),
            Kind::Search => Stage::Search(search(choices, example)),
            Kind::JsonPaths => parsers::json_paths(choices, example, self.is_for_server),
            Kind::Logfmt => parsers::logfmt(choices, example, false),
            Kind::LogfmtKeys => parsers::logfmt(choices, example, true),
            Kind::Regexp => parsers::regexp(choices, example),
            Kind::Pattern => parsers::pattern_stage(choices, example),
            Kind::LabelFilter => Stage::LabelFilter(match self.is_for_server && choices.once_in(30) {
                true => inner_query(choices, example, &self.log),
                false => label_filter(choices, example, 2),
            }),
            Kind::LineFormat => line_format(choices, example),
            Kind::LabelFormat => label_format(choices, example),
            Kind::Drop => drop(choices, example),
            Kind::Keep => keep(choices, example),
            Kind::Result => Stage::Result(match self.is_for_server && choices.once_in(3) {
                true => ResultStage::Context { before: 1 + choices.below(2) as u32, after: choices.below(3) as u32 },
                false => ResultStage::Ranked(ranking(choices, example, &self.log.array_labels())),
            }),
        }
    }
}

fn matchers(choices: &mut Choices<'_>, example: &Example) -> Vec<Matcher> {
    let labels = Vec::from_iter(&example.wanted.stream);
    let (name, value) = choices.pick(&labels);
    let mut matchers = vec![match choices.below(6) {
        0..4 => (&labels[0].0[..], MatchOp::Re, ".+".to_owned()),
        4 => (&name[..], MatchOp::Eq, value.clone()),
        _ => (&name[..], MatchOp::Re, format!("{}|[bc]", escape(value))),
    }];
    if choices.once_in(5) {
        let (name, value) = choices.pick(&labels);
        matchers.push(match choices.below(4) {
            0 => ("env", MatchOp::Ne, "dev".to_owned()),
            1 => ("level", MatchOp::NotRe, "inf.*|3".to_owned()),
            2 => (name, MatchOp::Re, format!("{}|", escape(value))),
            _ => (name, MatchOp::Ne, if value == "b" { "a" } else { "b" }.to_owned()),
        });
    }
    for (_, op, _) in &matchers {
        choices.note(match op {
            MatchOp::Eq => "matcher =",
            MatchOp::Ne => "matcher !=",
            MatchOp::Re => "matcher =~",
            MatchOp::NotRe => "matcher !~",
        });
    }
    matchers.into_iter().map(|(name, op, value)| Matcher::new(name, op, &value).unwrap()).collect()
}

/// Generates `in` over some of the lines of the query so far.
fn inner_query(choices: &mut Choices<'_>, example: &mut Example, outer: &LogExpr) -> LabelFilter {
    let mut log = outer.clone();
    log.stages.push(Stage::LineFilter(line_filter(choices, example)));
    LabelFilter::In(Box::new(InnerQuery { name: example.name(choices), negative: choices.once_in(4), log }))
}

/// Lines cannot be ranked or grouped by `arrays`.
fn ranking(choices: &mut Choices<'_>, example: &mut Example, arrays: &[&str]) -> Ranking {
    let label = example.name_where(choices, |value| value.len() < 15 && quantity::number(value).is_some());
    let order = match (label.filter(|label| !arrays.contains(&&**label)), choices.below(6)) {
        (Some(label), 0 | 1) => RankOrder::Top(label),
        (Some(label), 2 | 3) => RankOrder::Bottom(label),
        (_, 0 | 2 | 4) => RankOrder::First,
        _ => RankOrder::Last,
    };
    let mut per = if choices.once_in(2) { example.names(choices, 2) } else { Vec::new() };
    per.retain(|label| !arrays.contains(&&**label));
    Ranking { order, count: choices.pick(&[1, 3, 20]), per }
}

/// Returns whether a value looks like a wrapped line.
fn is_line(value: &str) -> bool {
    value.starts_with('{') || value.len() > 24 && value.contains(' ')
}

fn line_format(choices: &mut Choices<'_>, example: &mut Example) -> Stage {
    choices.note("line_format");
    Stage::LineFormat(match example.name_where(choices, is_line).filter(|_| !choices.once_in(4)) {
        Some(wrapped) => format!("{{{{.{wrapped}}}}}"),
        None => template(choices, example, "line_format error"),
    })
}

/// Generates a template of fields, functions and text.
fn template(choices: &mut Choices<'_>, example: &mut Example, fails: &'static str) -> String {
    const FUNCTIONS: [&str; 7] =
        ["trunc 1", "lower", "upper", "trimSuffix \"o\"", "replace \"a\" \"o\"", "default \"none\"", "ToLower"];
    if choices.once_in(12) {
        choices.note(fails);
        return "x {{div 1 0}}".to_owned();
    }
    let part = |choices: &mut Choices<'_>, example: &mut Example| match choices.below(20) {
        0..9 => format!("{{{{.{}}}}}", example.name(choices)),
        9..13 => format!("{{{{.{} | {}}}}}", example.name(choices), choices.pick(&FUNCTIONS)),
        13..17 => choices.pick(&[" ", "n=", "text", "level="]).to_owned(),
        17 => "t{{unixEpochNanos __timestamp__}}".to_owned(),
        _ => "{{__line__}}".to_owned(),
    };
    (0..=choices.below(3)).map(|_| part(choices, example)).collect()
}

fn label_format(choices: &mut Choices<'_>, example: &mut Example) -> Stage {
    let mut formats = Vec::new();
    let count = choices.pick(&[1, 1, 2, 3]);
    for label in example.new_names(choices, count) {
        let source = if choices.once_in(2) {
            choices.note("label_format template");
            LabelFormatSource::Template(template(choices, example, "label_format error"))
        } else {
            choices.note("label_format rename");
            LabelFormatSource::Label(example.name(choices))
        };
        formats.push(LabelFormat { label, source });
    }
    Stage::LabelFormat(formats)
}

fn drop(choices: &mut Choices<'_>, example: &mut Example) -> Stage {
    choices.note("drop");
    let mut items = Vec::new();
    for _ in 0..=choices.below(3) {
        items.push(match choices.below(4) {
            0 | 1 => NameOrMatcher::Name(example.name(choices)),
            2 => {
                choices.note("drop matcher");
                NameOrMatcher::Matcher(matcher(choices, example))
            }
            _ => {
                choices.note("drop __error__");
                NameOrMatcher::Name(choices.pick(&["__error__", "__error_details__"]).to_owned())
            }
        });
    }
    Stage::Drop(items)
}

fn keep(choices: &mut Choices<'_>, example: &mut Example) -> Stage {
    choices.note("keep");
    let mut items = Vec::new();
    for _ in 0..=choices.below(4) {
        items.push(if choices.once_in(3) {
            choices.note("keep matcher");
            NameOrMatcher::Matcher(matcher(choices, example))
        } else {
            NameOrMatcher::Name(example.name(choices))
        });
    }
    Stage::Keep(items)
}
