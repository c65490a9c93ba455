//! Compares the lines that generated requests remove with the lines that their queries show.

use std::collections::BTreeSet;

use rand::{SeedableRng, rngs::StdRng, seq::IndexedRandom};
use skald_logql::{Pipeline, parse_log_selector_allow_empty};
use skald_model::{Labels, Rows, RowsBuilder};
use skald_retention::{Retention, Visible};

use super::*;

const REQUESTS: u64 = 3000;
const ROWS: i64 = 96;

/// Matchers that ask for errors.
const ASKS: [&str; 5] = [
    r#"__error__!="""#,
    r#"__error__="JSONParserErr""#,
    r#"__error__="LabelFilterErr""#,
    r#"__error__=~"Logfmt.*|Template.*""#,
    r#"__error__!~"|JSON.*""#,
];

const TESTS: [&str; 16] = [
    r#"user="bob""#,
    r#"user!="ann""#,
    r#"pod!="p1""#,
    r#"e!="""#,
    "n>1",
    "n!=2",
    "took<=1s",
    "size>1B",
    r#"addr=ip("10.0.0.1")"#,
    r#"addr!=ip("10.0.0.2/31")"#,
    r#"peer=ip("10.0.0.1")"#,
    r#"__error__="""#,
    r#"__error__="""#,
    r#"__error__!="JSONParserErr""#,
    r#"__error__=~".*""#,
    r#"__error_details__!="""#,
];

const PARSERS: [&str; 8] = [
    "| json",
    "| json",
    "| json user, n, addr",
    "| logfmt",
    "| logfmt --strict",
    "| logfmt --strict n, addr",
    "| unpack",
    r"| regexp `(?P<addr>10[0-9.]+)`",
];

const OTHER_STAGES: [&str; 20] = [
    "| drop __error__",
    "| drop __error__, __error_details__",
    "| drop __error__=`JSONParserErr`",
    "| drop __error_details__",
    "| drop addr",
    "| keep user, n, addr",
    "| keep __error__, addr, user",
    "| label_format e=__error__",
    "| label_format e=`{{.__error__}}`",
    "| label_format addr=peer",
    "| label_format n=`{{div 4 (int .n)}}`",
    "| line_format `{{.msg}}`",
    "| line_format `{{div 1 (int .n)}} {{__line__}}`",
    "| line_format `{{.__error__}} {{.user}}`",
    "| decolorize",
    "|= `bob`",
    "!= `Err`",
    "|= ip(`10.0.0.1`)",
    "|> `bob<_>`",
    "!> `ann<_>`",
];

const SELECTORS: [&str; 3] = [r#"{app=~".+"}"#, r#"{app="a"}"#, r#"{app=~".+", pod=~"p[12]"}"#];
const BOUNDS: [Option<&str>; 4] = [None, None, Some(r#"{env="prod"}"#), Some(r#"{env="prod", pod!="p2"}"#)];

/// The timestamps of rows.
type Lines = BTreeSet<i64>;

fn pick(random: &mut StdRng, texts: &[&'static str]) -> &'static str {
    texts.choose(random).unwrap()
}

fn line(random: &mut StdRng) -> String {
    let (user, n) = (pick(random, &["bob", "ann"]), pick(random, &["0", "2", "3", "-"]));
    let (addr, took) = (pick(random, &["10.0.0.1", "10.0.0.2", "none"]), pick(random, &["1s", "2s", "slow"]));
    let pairs = format!("user={user} n={n} addr={addr} took={took} size=2B");
    let json = format!(r#"{{"user":"{user}","n":"{n}","addr":"{addr}","took":"{took}","size":"{n}","msg":"{pairs}""#);
    match pick(random, &["json", "json", "cut", "packed", "pairs", "broken pairs", "text"]) {
        "json" => format!("{json}}}"),
        "cut" => format!(r#"{json},"more":"cu"#),
        "packed" => format!(r#"{json},"_entry":"{pairs}"}}"#),
        "pairs" => pairs,
        "broken pairs" => format!(r#"{pairs} more="cu"#),
        _ => format!("panic: {user} at {addr}"),
    }
}

fn rows(random: &mut StdRng) -> Rows {
    let mut rows = RowsBuilder::new();
    for at in 0..ROWS {
        let (app, env) = [("a", "dev"), ("a", "prod"), ("b", "prod")][(3 * at / ROWS) as usize];
        let metadata = [("peer", pick(random, &["10.0.0.1", "::1"])), ("pod", pick(random, &["p1", "p2", "p3"]))];
        let labels = Labels::from_pairs([("app", app), ("env", env)]);
        rows.push(&labels, Timestamp(at), 0, line(random).as_bytes(), metadata.map(|(name, it)| (name, it.as_bytes())));
    }
    rows.finish()
}

fn label_filter(random: &mut StdRng, may_ask: bool) -> String {
    let form = pick(random, &["?", "?", "?", "? or ?", "? and ?", "(? and ?) or ?", "? and (? or ?)"]);
    let mut test = || match pick(random, &["ask", "test", "test"]) {
        "ask" if may_ask => pick(random, &ASKS),
        _ => pick(random, &TESTS),
    };
    let filter: String = form.chars().map(|c| if c == '?' { test().to_owned() } else { c.to_string() }).collect();
    format!("| {filter}")
}

fn stages(random: &mut StdRng, may_ask: bool) -> Vec<String> {
    let first = pick(random, &PARSERS).to_owned();
    let later = (0..*[0, 1, 1, 2, 2, 3, 4, 5].choose(random).unwrap()).map(|_| {
        match pick(random, &["parser", "other", "other", "filter", "filter", "filter"]) {
            "parser" => pick(random, &PARSERS).to_owned(),
            // Without the empty filter, `!=` would continue a `drop` or `keep`.
            "other" => format!("|= `` {}", pick(random, &OTHER_STAGES)),
            _ => label_filter(random, may_ask),
        }
    });
    std::iter::once(first).chain(later).collect()
}

/// A user and the rows of the tenant.
struct World {
    rows: Rows,
    bound: Bound,
    settings: DemoteLabels,
}

impl World {
    fn shown(&self, query: &str) -> Lines {
        let mut log = parse_log_selector_allow_empty(&self.bound.query(query).unwrap()).unwrap();
        log.test_metadata(&|name| self.settings.tests_metadata(name));
        let streams = self.rows.streams().filter(|(labels, _)| log.matchers.iter().all(|it| it.matches(labels)));
        let rows = self.rows.gather(&streams.flat_map(|(_, range)| range).map(|row| row as u32).collect::<Vec<_>>());
        let mut passed = Vec::new();
        Pipeline::compile(&log, Timestamp(0)).unwrap().select(&rows, &mut passed).unwrap();
        passed.into_iter().map(|row| rows.timestamps[row as usize]).collect()
    }

    /// Returns the stored text of a new request and the lines that it removes, or `None` if it is refused.
    fn removed(&self, query: &str) -> Option<(String, Lines)> {
        let stored = stored_query(query.to_owned(), &self.bound, &self.settings).ok()?;
        assert!(covers(&self.bound, &stored, &self.settings), "{stored}");
        let deletion = Deletion::new(&stored, Timestamp(0), Timestamp(ROWS)).unwrap();
        let kept = Visible::new(Retention::forever(), Timestamp(ROWS), vec![deletion]).keep(self.rows.clone()).unwrap();
        Some((stored, (0..ROWS).filter(|at| !kept.timestamps.contains(at)).collect()))
    }

    /// Returns the lines on which a stage fails, and those of them with a failure that no matcher asks for.
    fn failed(&self, selector: &str, stages: &[String]) -> (Lines, Lines) {
        let after = |len: usize, test: &str| self.shown(&format!("{selector} {} | {test}", stages[..len].join(" ")));
        let (mut failed, mut unasked) = (Lines::new(), Lines::new());
        for at in 0..stages.len() {
            let mut lines = &after(at + 1, ASKS[0]) - &after(at, ASKS[0]);
            failed.extend(&lines);
            let drops_error = |stage: &str| stage.replace("__error_details__", "").contains("drop __error__");
            for later in (at..stages.len()).take_while(|&later| !drops_error(&stages[later])) {
                // Another stage may replace the error before the last matcher sees it.
                for ask in ASKS.iter().filter(|ask| stages[..=later].iter().any(|stage| stage.contains(*ask))) {
                    if ASKS.iter().any(|ask| stages[later].contains(ask)) {
                        lines = &lines - &after(later + 1, ask);
                    }
                }
            }
            unasked.extend(lines);
        }
        (failed, unasked)
    }
}

#[test]
fn a_new_request_removes_only_shown_lines_and_no_failed_line_unless_it_asks() {
    let settings = DemoteLabels { metadata: vec!["pod".into()], ..DemoteLabels::default() };
    let (mut sparing, mut asking, mut refused, mut without_remedy) = (0, 0, 0, 0);
    let mut judged = REQUESTS;
    for seed in 0..REQUESTS {
        let random = &mut StdRng::seed_from_u64(seed);
        let bound = BOUNDS.choose(random).unwrap().map(|it| Bound::parse(it).unwrap()).unwrap_or_default();
        let world = World { rows: rows(random), bound, settings: settings.clone() };
        let (selector, stages) = (pick(random, &SELECTORS), stages(random, seed % 4 != 0));
        let query = format!("{selector} {}", stages.join(" "));
        if parse_stored(&query).unwrap().parses_after_removal() {
            assert_eq!(world.removed(&query), None, "seed {seed}");
            judged -= 1;
            continue;
        }
        let asks = ASKS.iter().any(|ask| query.contains(ask));
        let Some((stored, removed)) = world.removed(&query) else {
            assert!(asks && query.contains("=ip("), "seed {seed}: {query} is refused");
            refused += 1;
            continue;
        };
        let case = format!("seed {seed}: {query} is stored as {stored}");

        let (shown, (failed, unasked)) = (world.shown(&query), world.failed(selector, &stages));
        assert!(removed.is_subset(&shown), "{case}");
        assert!(removed.is_disjoint(&unasked), "{case}");
        assert!((&shown - &failed).is_subset(&removed), "{case}");
        // skaldctl counts the stored text as a query, and then sends that text.
        assert_eq!(world.shown(&stored), removed, "{case}");
        assert_eq!(world.removed(&stored).map(|(_, lines)| lines).as_ref(), Some(&removed), "{case}");
        asking += u64::from(!removed.is_disjoint(&failed));

        if removed != shown {
            sparing += 1;
            let remedy = parse_stored(&query).unwrap().asking_for_failed_lines().unwrap().to_string();
            match world.removed(&remedy) {
                Some((_, rest)) => assert_eq!(&removed | &rest, shown, "{case}, and then {remedy}"),
                None => without_remedy += 1,
            }
        }
    }
    let counts =
        format!("of {judged}, {sparing} spare, {asking} ask, {refused} are refused, {without_remedy} have no remedy");
    assert!(judged > REQUESTS * 3 / 4 && sparing > judged / 5 && asking > judged / 20, "{counts}");
    assert!(refused < judged / 10 && without_remedy < sparing / 5, "{counts}");
}
