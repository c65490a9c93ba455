//! Generated syntax trees must round-trip through both the one-line and the pretty format, also after rewrites.

use proptest::prelude::*;
use skald_logql::{
    Expr, LogExpr, MatchOp, Matcher, MetricExpr, filters_of, parse, parse_task, pretty,
    syntax::ast::{
        Binary, BinaryOp, CompareOp, Comparison, Conversion, Extraction, Group, Grouping, InnerQuery, LabelFilter,
        LabelFormat, LabelFormatSource, LabelReplace, LineFilter, LineFilterOp, LineFilterText, LogRange,
        NameOrMatcher, RangeAggregation, RangeOp, ResultStage, Search, Stage, Unwrap, VectorAggregation,
        VectorMatching, VectorOp,
    },
};
use skald_logql_engine::{MetricEvaluator, MetricParams, distribute::Distribution};
use skald_model::{RankOrder, Ranking, Timestamp};

use crate::compare::{SECOND, cases};

/// Label names that have another meaning in some places.
const WORDS: &[&str] = &["sum", "rate", "ip", "bytes", "top", "last", "per", "context", "search", "in", "not"];

fn name() -> impl Strategy<Value = String> {
    prop_oneof!["[a-z_][a-z0-9_]{1,6}", prop::sample::select(WORDS).prop_map(str::to_owned)]
        .prop_filter("keywords are no names", |name| parse(&format!("{{{name}=\"x\"}}")).is_ok())
}

fn text() -> impl Strategy<Value = String> {
    prop_oneof!["[ -~]{0,8}", any::<String>().prop_map(|s| s.chars().take(6).collect())]
}

fn matcher() -> impl Strategy<Value = Matcher> {
    prop_oneof![
        (name(), prop_oneof![Just(MatchOp::Eq), Just(MatchOp::Ne)], text())
            .prop_map(|(n, op, v)| Matcher::new(&n, op, &v).unwrap()),
        (name(), prop_oneof![Just(MatchOp::Re), Just(MatchOp::NotRe)], r"[a-z`\r\n]{1,4}(\.\*|\\d)?|\.[*+]")
            .prop_map(|(n, op, v)| Matcher::new(&n, op, &v).unwrap()),
    ]
}

fn compare() -> impl Strategy<Value = CompareOp> {
    use CompareOp::*;
    prop::sample::select(vec![Eq, Ne, Gt, Gte, Lt, Lte])
}

fn number() -> impl Strategy<Value = f64> {
    prop_oneof![(-1000i32..1000).prop_map(f64::from), (0.0..1e9f64), Just(1e30), Just(1.5e-7)]
}

fn size() -> impl Strategy<Value = u64> {
    prop_oneof![0u64..10_000_000_000, (1u64..100, 0u32..5).prop_map(|(tenths, unit)| tenths * 100 * 1000u64.pow(unit))]
}

fn label_filter() -> impl Strategy<Value = LabelFilter> {
    let leaf = prop_oneof![
        matcher().prop_map(LabelFilter::Matcher),
        (name(), compare(), number()).prop_map(|(name, op, value)| LabelFilter::Number(Comparison { name, op, value })),
        (name(), compare(), -100_000 * SECOND..100_000 * SECOND)
            .prop_map(|(name, op, value)| LabelFilter::Duration(Comparison { name, op, value })),
        (name(), compare(), size()).prop_map(|(name, op, value)| LabelFilter::Bytes(Comparison { name, op, value })),
        (name(), any::<bool>()).prop_map(|(name, negative)| LabelFilter::Ip {
            name,
            negative,
            pattern: "10.0.0.0/8".to_owned()
        }),
    ];
    leaf.prop_recursive(3, 12, 3, |inner| {
        prop_oneof![
            (inner.clone(), inner.clone()).prop_map(|(left, right)| left.and(right)),
            (inner.clone(), inner).prop_map(|(left, right)| left.or(right)),
        ]
    })
}

fn line_filter() -> impl Strategy<Value = LineFilter> {
    let op = prop_oneof![Just(LineFilterOp::Contains), Just(LineFilterOp::NotContains)];
    let part = prop_oneof![text().prop_map(LineFilterText::Text), Just(LineFilterText::Ip("1.2.3.4".to_owned()))];
    let plain = (op, prop::collection::vec(part, 1..3)).prop_map(|(op, alternatives)| LineFilter { op, alternatives });
    let op = prop::sample::select(vec![
        LineFilterOp::Regex,
        LineFilterOp::NotRegex,
        LineFilterOp::Pattern,
        LineFilterOp::NotPattern,
    ]);
    let word = "[a-z]{1,5}".prop_map(LineFilterText::Text);
    let other = (op, prop::collection::vec(word, 1..3)).prop_map(|(op, alternatives)| LineFilter { op, alternatives });
    // Negative filters have no alternatives.
    prop_oneof![plain, other].prop_map(|mut filter| {
        let texts = if filter.op.is_negative() { 1 } else { filter.alternatives.len() };
        filter.alternatives.truncate(texts);
        filter
    })
}

fn extractions(least: usize) -> impl Strategy<Value = Vec<Extraction>> {
    prop::collection::vec((name(), "[a-z]{1,3}(\\.[a-z]{1,3})?"), least..3)
        .prop_map(|pairs| pairs.into_iter().map(|(label, source)| Extraction { label, source }).collect())
}

/// Extractions for `logfmt`, which has no paths.
fn keys() -> impl Strategy<Value = Vec<Extraction>> {
    prop::collection::vec((name(), "[a-z]{1,3}|\"[a-z.]{1,3}\""), 0..3)
        .prop_map(|pairs| pairs.into_iter().map(|(label, source)| Extraction { label, source }).collect())
}

fn names_or_matchers() -> impl Strategy<Value = Vec<NameOrMatcher>> {
    prop::collection::vec(
        prop_oneof![name().prop_map(NameOrMatcher::Name), matcher().prop_map(NameOrMatcher::Matcher)],
        1..3,
    )
}

fn stage() -> impl Strategy<Value = Stage> {
    let format = prop_oneof![
        name().prop_map(LabelFormatSource::Label),
        Just(LabelFormatSource::Template("{{.x}} \"y\"".to_owned()))
    ];
    let formats = prop::collection::hash_map(name(), format, 1..3).prop_map(|formats| {
        Stage::LabelFormat(formats.into_iter().map(|(label, source)| LabelFormat { label, source }).collect())
    });
    prop_oneof![
        line_filter().prop_map(Stage::LineFilter),
        extractions(0).prop_map(Stage::Json),
        (any::<bool>(), any::<bool>(), keys()).prop_map(|(strict, keep_empty, extractions)| Stage::Logfmt {
            strict,
            keep_empty,
            extractions
        }),
        Just(Stage::Regexp("(?P<a>\\w+)".to_owned())),
        Just(Stage::Pattern("<a> - <_>".to_owned())),
        Just(Stage::Unpack),
        Just(Stage::Decolorize),
        keys().prop_map(Stage::Fields),
        label_filter().prop_map(Stage::LabelFilter),
        Just(Stage::LineFormat("{{.x | lower}}\n".to_owned())),
        formats,
        names_or_matchers().prop_map(Stage::Drop),
        names_or_matchers().prop_map(Stage::Keep),
    ]
}

/// Stages whose texts may join, and those between them that rewrites remove.
fn adjoining_stage() -> impl Strategy<Value = Stage> {
    let texts = ["| drop a", "| keep a", "!= `x`", "!~ `x`", "|= ``", "| a=~`.*` and (b=`1` and c=`2`) and d=`3`"];
    let stages = texts.map(|text| parse_task(&format!("{{}} {text}")).unwrap().selectors()[0].stages[0].clone());
    prop::sample::select(stages.to_vec())
}

/// Log queries without inner queries and result stages.
fn pipeline() -> BoxedStrategy<LogExpr> {
    let search = text().prop_map(|text| Stage::Search(Search::parse(&text).unwrap()));
    let stages = prop::collection::vec(prop_oneof![6 => stage(), 6 => adjoining_stage(), 1 => search], 0..6);
    let log = (prop::collection::vec(matcher(), 0..3), stages).prop_map(|(mut matchers, stages)| {
        matchers.push(Matcher::new("app", MatchOp::Eq, "x").unwrap());
        LogExpr { matchers, stages }
    });
    log.boxed()
}

fn ranking() -> impl Strategy<Value = ResultStage> {
    let order = prop_oneof![
        Just(RankOrder::First),
        Just(RankOrder::Last),
        name().prop_map(RankOrder::Top),
        name().prop_map(RankOrder::Bottom)
    ];
    (order, 1u32..=1_000_000, prop::collection::vec(name(), 0..3))
        .prop_map(|(order, count, per)| ResultStage::Ranked(Ranking { order, count, per }))
}

fn with_result((mut log, stage): (LogExpr, Option<ResultStage>)) -> LogExpr {
    log.stages.extend(stage.map(Stage::Result));
    log
}

/// Log queries without result stages.
fn log() -> BoxedStrategy<LogExpr> {
    let inner = (name(), any::<bool>(), (pipeline(), prop::option::of(ranking())).prop_map(with_result))
        .prop_map(|(name, negative, log)| LabelFilter::In(Box::new(InnerQuery { name, negative, log })));
    let outer =
        (pipeline(), inner, prop::option::of(label_filter()), 0usize..6).prop_map(|(mut log, inner, other, at)| {
            let filter = other.into_iter().fold(inner, LabelFilter::or);
            log.stages.insert(at.min(log.stages.len()), Stage::LabelFilter(filter));
            log
        });
    prop_oneof![5 => pipeline(), 1 => outer].boxed()
}

fn query() -> impl Strategy<Value = Expr> {
    let context = (0u32..=1000, 0u32..=1000).prop_map(|(before, after)| ResultStage::Context { before, after });
    let log = (log(), prop::option::of(prop_oneof![ranking(), context])).prop_map(with_result);
    prop_oneof![log.prop_map(Expr::Log), metric().prop_map(Expr::Metric)]
}

fn grouping() -> impl Strategy<Value = Grouping> {
    (any::<bool>(), prop::collection::vec(name(), 0..3)).prop_map(|(without, labels)| Grouping { without, labels })
}

fn range() -> impl Strategy<Value = MetricExpr> {
    let conversion = prop::sample::select(vec![
        Conversion::Number,
        Conversion::Bytes,
        Conversion::Duration,
        Conversion::DurationSeconds,
    ]);
    let unwrap = (name(), conversion, prop::collection::vec(label_filter(), 0..2))
        .prop_map(|(label, conversion, filters)| Unwrap { label, conversion, filters });
    let op = prop::sample::select(RangeOp::ALL);
    (op, log(), 1i64..1_000_000, -5000i64..5000, unwrap, prop::option::of(grouping()), 0.0..1.0f64).prop_map(
        |(op, selector, range_ms, offset_ms, unwrap, grouping, param)| {
            use RangeOp::*;
            let lines = matches!(op, CountOverTime | Rate | BytesOverTime | BytesRate | AbsentOverTime);
            let unwrap = match op {
                ApproxCountDistinct => Unwrap { conversion: Conversion::Hash, filters: Vec::new(), ..unwrap },
                _ => unwrap,
            };
            let groups = !lines && !matches!(op, SumOverTime | RateCounter);
            MetricExpr::Range(Box::new(RangeAggregation {
                op,
                param: (op == QuantileOverTime).then_some(param),
                range: LogRange {
                    selector,
                    range_ns: range_ms * 1_000_000,
                    offset_ns: offset_ms * 1_000_000,
                    unwrap: (!lines).then_some(unwrap),
                },
                grouping: grouping.filter(|_| groups),
            }))
        },
    )
}

fn metric() -> impl Strategy<Value = MetricExpr> {
    let leaf = prop_oneof![range(), number().prop_map(|n| MetricExpr::VectorLiteral(n.abs()))];
    leaf.prop_recursive(4, 12, 2, |inner| {
        let vector = (prop::sample::select(VectorOp::ALL), 1usize..9, inner.clone(), prop::option::of(grouping()))
            .prop_map(|(op, k, inner, grouping)| {
                use VectorOp::*;
                let k = matches!(op, Topk | Bottomk | ApproxTopk).then_some(k);
                let says_something = |g: &Grouping| g.without || !g.labels.is_empty();
                let grouping = grouping.filter(|g| says_something(g) && !matches!(op, Sort | SortDesc | ApproxTopk));
                MetricExpr::Vector(Box::new(VectorAggregation { op, k, inner, grouping }))
            });
        let group =
            (any::<bool>(), prop::collection::vec(name(), 0..2)).prop_map(|(left, include)| Group { left, include });
        let matching = (any::<bool>(), prop::collection::vec(name(), 0..3), prop::option::of(group))
            .prop_map(|(on, labels, group)| VectorMatching { on, labels, group });
        let binary = (
            prop::sample::select(BinaryOp::ALL),
            inner.clone(),
            inner.clone(),
            any::<bool>(),
            prop::option::of(matching),
        )
            .prop_map(|(op, left, right, return_bool, matching)| {
                let matching = matching.filter(|m| m.on || !m.labels.is_empty() || m.group.is_some());
                MetricExpr::Binary(Box::new(Binary { op, left, right, return_bool, matching }))
            });
        let with_number = (number(), inner.clone(), any::<bool>()).prop_map(|(n, inner, left)| {
            let (left, right) = if left { (MetricExpr::Literal(n), inner) } else { (inner, MetricExpr::Literal(n)) };
            MetricExpr::Binary(Box::new(Binary { op: BinaryOp::Pow, left, right, return_bool: false, matching: None }))
        });
        let replace = (inner, name(), text()).prop_map(|(inner, dst, replacement)| {
            MetricExpr::LabelReplace(Box::new(LabelReplace {
                inner,
                dst,
                replacement,
                src: "s".to_owned(),
                regex: "(.*)".to_owned(),
            }))
        });
        prop_oneof![vector, binary, with_number, replace]
    })
}

/// Returns the queries that frontends and queriers derive from `expr`, if its inner queries find `values`.
fn rewrites(mut expr: Expr, values: &[String]) -> Vec<Expr> {
    let mut logs: Vec<LogExpr> = expr.all_selectors().into_iter().map(|log| log.clone().without_errors()).collect();
    expr.resolve_inner(vec![values.to_vec(); expr.inner_queries().len()]).unwrap();
    for log in expr.selectors() {
        let mut lines = log.clone();
        lines.take_result_stage();
        logs.extend([lines, log.filtering(), filters_of(log)]);
    }
    let mut rewritten = vec![expr.clone()];
    if let Expr::Metric(metric) = &expr {
        rewritten.extend(Distribution::of(metric).leaves().iter().map(|leaf| Expr::Metric(leaf.expr.clone())));
        let params = MetricParams { start: Timestamp(0), end: Timestamp(0), step_ns: 0, max_series: 1 };
        let evaluator = MetricEvaluator::new(&expr, params).unwrap();
        logs.extend(evaluator.needs().iter().map(|need| need.selector.clone()));
    }
    rewritten.extend(logs.into_iter().map(Expr::Log));
    rewritten
}

#[test]
fn stages_are_separated_in_plain_logql() {
    for (stages, expect) in [
        ("| drop a | last 1 != `b`", r#"| drop a |= "" != "b" | last 1"#),
        ("| keep a | last 1 !~ `b`", r#"| keep a |= "" !~ "b" | last 1"#),
        ("| drop a |= `` != `b`", r#"| drop a |= "" != "b""#),
        ("| drop a |= `` |= `` != `b`", r#"| drop a |= "" |= "" != "b""#),
        ("| drop a != `b` != `c`", r#"| drop a!="b" != "c""#),
        ("| drop a !> `b`", r#"| drop a !> "b""#),
    ] {
        assert_eq!(parse_task(&format!("{{}} {stages}")).unwrap().to_string(), format!("{{}} {expect}"));
    }
}

#[test]
fn long_filters_around_and_within_an_inner_query_round_trip() {
    let others = " or a=`1`".repeat(300);
    let expr = parse(&format!("{{a=`b`}} | a in ({{a=`b`}} | a=`0`{others}){others}")).unwrap();
    assert_eq!(parse(&expr.to_string()), Ok(expr));
}

proptest! {
    #![proptest_config(ProptestConfig { cases: cases(400), failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn trees_round_trip(expr in query(), values in prop::collection::vec(text(), 0..3)) {
        let text = expr.to_string();
        prop_assert_eq!(parse(&text), Ok(expr.clone()), "{}", text);
        let laid_out = pretty(&expr);
        prop_assert_eq!(parse(&laid_out), Ok(expr.clone()), "{}", laid_out);
        for rewritten in rewrites(expr, &values) {
            let text = rewritten.to_string();
            prop_assert_eq!(parse_task(&text), Ok(rewritten), "{}", text);
        }
    }

    #[test]
    fn no_text_breaks_the_parser(text in "\\PC{0,60}") {
        let _ = parse(&text);
    }

    #[test]
    fn no_mutilated_query_breaks_the_parser(expr in metric(), cut in 0usize..400, flip in any::<char>()) {
        let mut chars: Vec<char> = expr.to_string().chars().collect();
        let at = cut % chars.len();
        chars[at] = flip;
        let _ = parse(&chars.iter().collect::<String>());
        let _ = parse(&chars[..at].iter().collect::<String>());
    }
}
