//! Seeded rows and queries.

use skald_effort::Random;
use skald_limits::{Limits, LimitsTable};

use crate::tests::{
    counting::MINUTE,
    fakes::{Location, Row, WINDOW, World, row},
    mixed_locations,
};

const ROWS: usize = 900;
/// A time after the last row.
pub(super) const END: i64 = WINDOW + 200 * MINUTE;

/// The same rows with ordinary labels, and with demoted labels in several layouts.
pub(super) struct Worlds {
    pub(super) ordinary: World,
    pub(super) demoted: Vec<(String, World)>,
}

impl Worlds {
    pub(super) async fn new(seed: u64) -> Self {
        let mut random = Random::xxh3(seed);
        let rows: Vec<Row> = (0..ROWS).map(|i| random_row(&mut random, i)).collect();
        let ordinary = rows.iter().map(|row| (Row { demoted: Vec::new(), ..row.clone() }, vec![Location::Memory(0)]));
        let at = |locations: fn(usize) -> Vec<Location>| Vec::from_iter(rows.iter().cloned().zip((0..).map(locations)));
        let mut demoted = vec![("memory".to_owned(), World::new(&at(|_| vec![Location::Memory(0)])).await)];
        for (layout, rows) in [
            ("flushed", at(|_| vec![Location::Flushed(0)])),
            ("folded", at(|_| vec![Location::Folded])),
            ("mixed", at(|i| if i < ROWS / 3 { vec![Location::Folded] } else { mixed_locations(i) })),
        ] {
            demoted.push((layout.to_owned(), World::new(&rows).await));
        }
        let worlds = Self { ordinary: World::new(&ordinary.collect::<Vec<_>>()).await, demoted };
        for world in worlds.all() {
            world
                .executor
                .cluster
                .limits
                .replace(LimitsTable::new(Limits { max_query_series: 0, ..Limits::default() }));
        }
        worlds
    }

    pub(super) fn all(&self) -> impl Iterator<Item = &World> {
        self.demoted.iter().map(|(_, world)| world).chain([&self.ordinary])
    }
}

const MATCHERS: [&str; 17] = [
    r#"app="a""#,
    r#"app=~"b|c""#,
    r#"app=~".+""#,
    r#"pod="p1""#,
    r#"pod!="p2""#,
    r#"pod=~"p[0-2]""#,
    r#"pod=~"p0|p3""#,
    r#"pod!~"p1|p3""#,
    r#"pod=~".+""#,
    r#"pod="""#,
    r#"pod=~"_.*|p2""#,
    r#"ns!="secret""#,
    r#"ns="prod""#,
    r#"ns!="__demoted__""#,
    r#"service_name="web""#,
    r#"service_name!~"w.*""#,
    r#"shard="2""#,
];

const STAGES: [&str; 16] = [
    "",
    "",
    "",
    r#"|= "7""#,
    r#"| pod="p1""#,
    r#"| pod_extracted="""#,
    r#"| detected_level="error" | shard > 1"#,
    "| json | drop __error__, __error_details__",
    r#"| logfmt | pod_extracted="in1""#,
    r#"| logfmt | pod=~"p1|in0""#,
    r#"| json ns="status" | __error__="""#,
    r#"| pattern "pod=<pod> <_>""#,
    "| drop pod, trace",
    r#"| keep ns, pod="p2""#,
    r#"| label_format pod=ns, was="{{.shard}}""#,
    r#"| line_format "{{.pod}} {{.ns}}" |= "p1""#,
];

/// Queries with `$` for a log query and `@` for a range.
const METRICS: [&str; 16] = [
    "count_over_time($ [@])",
    "sum(count_over_time($ [@]))",
    "sum(bytes_over_time($ [@]))",
    "sum by (app) (rate($ [@]))",
    "sum by (pod) (count_over_time($ [@]))",
    "sum by (ns, detected_level) (bytes_over_time($ [@]))",
    "sum by (pod_extracted) (count_over_time($ [@]))",
    "sum by (status) (count_over_time($ [@]))",
    "sum without (pod, took) (count_over_time($ [@]))",
    "count by (service_name) (count_over_time($ [@]))",
    "absent_over_time($ [@])",
    "sum by (ns) (sum_over_time($ | unwrap shard [@]))",
    r#"avg_over_time($ | logfmt | keep pod, took | unwrap took | __error__="" [@])"#,
    r#"max_over_time($ | logfmt | unwrap took | __error__="" [@]) by (pod)"#,
    r#"last_over_time($ | logfmt | unwrap took | __error__="" [@]) by (ns)"#,
    r#"quantile_over_time(0.5, $ | logfmt | unwrap took | __error__="" [@]) without (shard, pod_extracted)"#,
];

/// Generates row `i`. The lines have fields that collide with the labels.
fn random_row(random: &mut Random, i: usize) -> Row {
    let (app, inner, took) = (random.one_of(&["a", "b", "c"]), random.index(2), random.index(100));
    let line = match app {
        "a" => format!(r#"{{"status":{},"pod":"in{inner}","took":{took}}}"#, random.one_of(&[200, 404])),
        _ => format!("pod=in{inner} took={took}"),
    };
    let mut labels = vec![
        ("ns", random.one_of(&["prod", "dev", "secret"]).to_owned()),
        ("service_name", random.one_of(&["web", "db"]).to_owned()),
        ("shard", (1 + random.index(2)).to_string()),
    ];
    labels.extend((random.index(6) > 0).then(|| ("pod", format!("p{}", random.index(4)))));
    // A stream is demoted always, for a period, or row by row.
    let demoted = match app {
        "a" => vec!["pod", "ns", "shard", "service_name"],
        "b" if i > ROWS / 2 => vec!["pod", "shard", "service_name"],
        "c" if random.index(3) > 0 => vec!["ns", "pod", "shard"],
        _ => Vec::new(),
    };
    Row { labels, demoted, ..row(app, WINDOW + MINUTE + i as i64 * 13_000_000_007, i as u64, &line) }
}

pub(super) fn random_selector(random: &mut Random) -> String {
    let matchers: Vec<&str> = (0..=random.index(2)).map(|_| random.one_of(&MATCHERS)).collect();
    format!("{{{}}}", matchers.join(", "))
}

pub(super) fn random_log_query(random: &mut Random) -> String {
    format!("{} {}", random_selector(random), random.one_of(&STAGES))
}

pub(super) fn random_metric_query(random: &mut Random) -> String {
    random.one_of(&METRICS).replace('@', random.one_of(&["4h", "20m", "90s"])).replace('$', &random_log_query(random))
}
