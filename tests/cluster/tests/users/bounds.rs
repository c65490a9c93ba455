//! Calls every read endpoint as users with random tenants, selectors and rights. Each response must equal that of an
//! oracle tenant, which holds only the lines that the user may see. For multi-tenant queries, the oracle has an
//! ordinary label in place of `__tenant_id__`.

use std::collections::BTreeSet;

use anyhow::{Context, Result, ensure};
use rand::{RngExt, SeedableRng, rngs::StdRng, seq::IndexedRandom};
use reqwest::Method;
use serde_json::{Value, json};
use skald_testkit::load::now;

use super::{Caller, Skald, lines, user};

const USERS: usize = 12;
/// The number of further users, whose selectors also test metadata.
const METADATA_USERS: usize = 4;
/// A name in `demote_labels.metadata`. Some streams have it as a label, and some lines as metadata.
const NODE: &str = "node";
const TENANTS: [&str; 3] = ["t0", "t1", "t2"];
const STREAMS: usize = 36;
const MINUTE_NS: i64 = 60_000_000_000;

/// Labels and their values. An empty value means that the stream lacks the label.
const LABELS: [(&str, &[&str]); 3] =
    [("app", &["web", "db", "mail"]), ("env", &["prod", "dev", ""]), ("team", &["red", "a \"b\" \\c", ""])];

/// The oracle's name for `__tenant_id__`; both sort before all other labels.
const TENANT_LABEL: &str = "A_tenant";

/// Queries, with `$` for a selector.
const LOGS: [&str; 5] = [
    "$",
    "$ |= \"error\" | logfmt | took > 20",
    "$ | env=\"prod\" # }",
    "$ | logfmt | took in ({pod=~\".+\"} |= \"error\" | logfmt)",
    "$ | logfmt | took not in ({pod=~\".+\"} |= \"error\" | logfmt) | last 2 per pod",
];
const METRICS: [&str; 11] = [
    "sum by (app) (count_over_time($ | logfmt | took in ({pod=~\".+\"} |= \"error\" | logfmt) [1h]))",
    "count_over_time($[20m])",
    "sum(bytes_over_time($[1h]))",
    "sum by (app, __tenant_id__) (count_over_time($ |= \"error\" [30m]))",
    "sum without (pod, __tenant_id__) (count_over_time($[30m]))",
    "max by (__tenant_id__) (max_over_time($ | logfmt | unwrap took [1h]))",
    "quantile_over_time(0.5, $ | logfmt | unwrap took [1h]) by (app, __tenant_id__)",
    "count by (env) (count_over_time($[1h])) / 2",
    "absent_over_time($[10m])",
    "sum by (app) (count_over_time($[1h])) / on () group_left sum(count_over_time({pod=~\".+\"}[3h]))",
    // This query fails with an error that names a stream.
    "sum by (pod) (count_over_time($ | json [1h]))",
];

/// A label matcher, implemented independently of the server's.
struct Matcher {
    label: &'static str,
    values: Vec<&'static str>,
    is_negated: bool,
}

impl Matcher {
    fn random(rng: &mut StdRng) -> Self {
        let (label, all) = LABELS[rng.random_range(0..LABELS.len())];
        let count = rng.random_range(1..=2);
        Self { label, values: all.sample(rng, count).copied().collect(), is_negated: rng.random_bool(0.3) }
    }

    fn on_metadata(number: usize) -> Self {
        let (label, values, is_negated) = match number % 4 {
            0 => (NODE, vec!["n0"], true),
            1 => ("detected_level", vec!["info"], true),
            2 => (NODE, vec!["n1", ""], true),
            _ => (NODE, vec!["n0", ""], false),
        };
        Self { label, values, is_negated }
    }

    fn passes(&self, labels: &Value, line: &Value) -> bool {
        let of_line = match self.label {
            NODE => line[2][NODE].as_str(),
            "detected_level" => line[1].as_str().and_then(|text| text.split([' ', '=']).nth(1)),
            _ => None,
        };
        self.values.contains(&labels[self.label].as_str().or(of_line).unwrap_or_default()) != self.is_negated
    }

    fn text(&self) -> String {
        let (op, value) = match self.values[..] {
            [one] => (if self.is_negated { "!=" } else { "=" }, one.to_owned()),
            _ => (if self.is_negated { "!~" } else { "=~" }, self.values.join("|").replace('\\', "\\\\")),
        };
        format!("{}{op}{}", self.label, json!(value))
    }
}

/// A user's tenants, each with its matchers.
struct Case {
    tenants: Vec<(&'static str, Vec<Matcher>)>,
    may_query: bool,
}

impl Case {
    fn random(rng: &mut StdRng, number: usize) -> Self {
        let count = [1, 1, 2, 3][number % 4];
        if number >= USERS {
            let bound = |(at, tenant): (usize, &&'static str)| (*tenant, vec![Matcher::on_metadata(number + at)]);
            return Self { tenants: TENANTS.iter().take(count).enumerate().map(bound).collect(), may_query: true };
        }
        let tenants: Vec<_> = TENANTS.sample(rng, count).copied().collect();
        let least = usize::from(count == 1);
        let bound = |tenant| (tenant, (0..rng.random_range(least..=2)).map(|_| Matcher::random(rng)).collect());
        Self { tenants: tenants.into_iter().map(bound).collect(), may_query: rng.random_bool(0.9) }
    }

    fn entry(&self, name: &str, rng: &mut StdRng) -> Value {
        let selector = |all: &[Matcher]| format!("{{{}}}", all.iter().map(Matcher::text).collect::<Vec<_>>().join(","));
        let bounded = self.tenants.iter().filter(|(_, matchers)| !matchers.is_empty());
        let selectors = bounded.map(|(tenant, matchers)| (*tenant, selector(matchers))).collect();
        let mut rights: Vec<_> = ["push", "rules", "delete"].into_iter().filter(|_| rng.random()).collect();
        rights.extend(self.may_query.then_some("query"));
        user(name, &self.names(), &rights, &selectors)
    }

    fn names(&self) -> Vec<&str> {
        self.tenants.iter().map(|(tenant, _)| *tenant).collect()
    }

    /// Returns `stream` with the lines that the user may see, if there are any.
    fn seen(&self, tenant: &str, stream: &Value) -> Option<Value> {
        let (_, matchers) = self.tenants.iter().find(|(own, _)| *own == tenant)?;
        let mut lines = stream["values"].as_array()?.clone();
        lines.retain(|line| matchers.iter().all(|matcher| matcher.passes(&stream["stream"], line)));
        (!lines.is_empty()).then(|| json!({"stream": stream["stream"], "values": lines}))
    }
}

/// Generates a stream with lines in the hour after `from_ns`. Its metadata may claim `env="prod"`, which must not
/// satisfy a user's selector.
fn stream(rng: &mut StdRng, labels: &Value, number: usize, from_ns: i64) -> Value {
    let line = |n: i64| {
        let time_ns = from_ns + (n * 10 + rng.random_range(0..10)) * MINUTE_NS + number as i64 + 1;
        let (level, took) = (["info", "error"][rng.random_range(0..2)], rng.random_range(1..50));
        let text = format!("level={level} took={took} from={} field{}=1", labels["pod"], number % 7);
        let node = (number % 4 < 2 && n % 3 < 2).then(|| (NODE, format!("n{}", n % 3)));
        let metadata: Value =
            node.into_iter().chain(number.is_multiple_of(2).then(|| ("env", "prod".into()))).collect();
        json!([time_ns.to_string(), text, metadata])
    };
    json!({"stream": labels, "values": (0..6).map(line).collect::<Vec<_>>()})
}

/// Generates request paths with their parameters.
fn requests(rng: &mut StdRng, is_several: bool) -> Vec<(String, Vec<(&'static str, String)>)> {
    let mut selector = || {
        let mut matchers = vec!["pod=~\"pod.+\"".to_owned()];
        matchers.extend((0..rng.random_range(0..=1)).map(|_| Matcher::random(rng).text()));
        let of_tenant = ["=\"t1\"", "!=\"t0\"", "=~\"t0|t2\""][rng.random_range(0..3)];
        matchers.extend((is_several && rng.random_bool(0.3)).then(|| format!("__tenant_id__{of_tenant}")));
        format!("{{{}}}", matchers.join(","))
    };
    let mut all = Vec::new();
    let mut add = |path: &str, query: &str, more: &[(&'static str, &str)]| {
        let name = if path.ends_with("series") { "match[]" } else { "query" };
        let query = (!query.is_empty()).then(|| (name, query.replace('$', &selector())));
        let path = if path.starts_with('/') { path.to_owned() } else { format!("/loki/api/v1/{path}") };
        all.push((path, more.iter().map(|(name, value)| (*name, (*value).to_owned())).chain(query).collect()));
    };
    for query in LOGS {
        add("query_range", query, &[("limit", "1000")]);
        add("query_range", query, &[("limit", "7"), ("direction", "forward")]);
    }
    add("query_range", "$", &[("limit", "9"), ("interval", "5m")]);
    add("/api/prom/query", "$", &[("regexp", "error")]);
    for query in METRICS {
        add("query_range", query, &[]);
        add("query", query, &[]);
    }
    let values = ["label/pod/values", "label/__tenant_id__/values", "/api/prom/label/team/values"];
    let others = ["labels", "label", "/api/prom/label", "series", "/api/prom/series", "index/stats", "detected_labels"];
    for path in values.into_iter().chain(others) {
        add(path, "", &[]);
        add(path, "$", &[]);
    }
    for path in ["index/volume", "index/volume_range"] {
        add(path, "$", &[]);
        add(path, "{}", &[("aggregateBy", "labels")]);
        add(path, "$", &[("targetLabels", if is_several { "__tenant_id__,env" } else { "env" })]);
    }
    for path in ["patterns", "detected_fields", "detected_field/from/values"] {
        add(path, "$", &[("line_limit", "5")]);
    }
    add("search/query", "error -took:>20", &[]);
    add("query_range", "$ | search `prod took:>20`", &[("limit", "1000")]);
    for query in ["{pod=`none`}", "{pod=~`.+`} | search `from:none`"] {
        add("search/reasons", query, &[]);
    }
    // These suggest names, among which the oracle of several tenants has its stand-in for `__tenant_id__`.
    let suggesting = ["$", "$ | logfmt | field9=`1`", "{none=`x`}", "sum by (field0, took) (count_over_time($ [1m]))"];
    for query in suggesting.into_iter().filter(|_| !is_several) {
        add("search/reasons", query, &[]);
    }
    add("label/node/values", "$", &[]);
    add("label/detected_level/values", "", &[]);
    add("label/took/values", "$ | logfmt", &[]);
    add("query_range", "$ |= `took=1` | context 1", &[("limit", "1000")]);
    add("query_range", "$", &[("limit", "5"), ("cursor", "new")]);
    if !is_several {
        add("export", "$", &[]);
        add("contrast", "$", &[("where", "took>20")]);
    }
    add("drilldown-limits", "", &[]);
    all
}

/// Strips the parts of a response that depend on the storage layout or, for errors, on execution order.
fn comparable((status, text): &(u16, String)) -> (u16, Value) {
    let export = |_| if *status == 200 { text.as_str().into() } else { Value::Null };
    let mut value: Value = serde_json::from_str(text).unwrap_or_else(export);
    for pointer in ["/data/stats", "/stats", "/chunks"] {
        value.pointer_mut(pointer).map(Value::take);
    }
    // `__context__` sorts between the tenant's label and its stand-in.
    if let Some(Value::Array(streams)) = value.pointer_mut("/data/result").filter(|_| text.contains("__context__")) {
        streams.sort_by_key(|stream| stream["values"].to_string());
    }
    (*status, value)
}

#[tokio::test(flavor = "multi_thread")]
async fn users_get_the_answers_of_a_tenant_with_only_their_streams() -> Result<()> {
    let seed = std::env::var("PROPTEST_RNG_SEED").map_or(Ok(18), |seed| seed.parse())?;
    let rng = &mut StdRng::seed_from_u64(seed);
    let cases: Vec<Case> = (0..USERS + METADATA_USERS).map(|number| Case::random(rng, number)).collect();
    let users = cases.iter().enumerate().map(|(number, case)| case.entry(&format!("u{number}"), rng)).collect();
    // Use small shards, so that some queries are sharded.
    let settings = [
        "-querier.multi_tenant_queries_enabled=true",
        "-limits_config.tsdb_max_bytes_per_shard=1500",
        "-limits_config.demote_labels.metadata=node",
    ];
    let skald = Skald::start(users, &settings).await?;

    let mut labels = Vec::new();
    for number in 0..STREAMS {
        let values = LABELS.map(|(name, values)| (name, values[rng.random_range(0..values.len())].to_owned()));
        let pairs = values.into_iter().filter(|(_, value)| !value.is_empty());
        let node = number.is_multiple_of(5).then(|| (NODE, format!("n{}", number % 2)));
        labels.push(pairs.chain(node).chain([("pod", format!("pod{number:02}"))]).collect::<Value>());
    }
    let mut visible_pods = vec![BTreeSet::new(); cases.len()];
    // The first hour is flushed, so its results are cached. The last hour stays in memory.
    let start_ns = (now() / (60 * MINUTE_NS) - 5) * 60 * MINUTE_NS;
    for (hour, is_flushed) in [(0, true), (3, false)] {
        let of = |(number, labels): (usize, _)| {
            (TENANTS[number % 3], stream(rng, labels, number, start_ns + hour * 60 * MINUTE_NS))
        };
        let streams: Vec<(&str, Value)> = labels.iter().enumerate().map(of).collect();
        let own = |tenant| streams.iter().filter(|(own, _)| *own == tenant).map(|(_, stream)| stream.clone()).collect();
        let mut pushes: Vec<(String, Vec<Value>)> = TENANTS.map(|tenant| (tenant.to_owned(), own(tenant))).to_vec();
        for (number, case) in cases.iter().enumerate() {
            let seen = streams.iter().filter_map(|(tenant, stream)| Some((*tenant, case.seen(tenant, stream)?)));
            let labelled = seen.map(|(tenant, mut stream)| {
                visible_pods[number].extend(stream["stream"]["pod"].as_str().map(str::to_owned));
                if case.tenants.len() > 1 {
                    stream["stream"][TENANT_LABEL] = tenant.into();
                }
                stream
            });
            pushes.push((format!("only{number}"), labelled.collect()));
        }
        for (tenant, streams) in &pushes {
            skald.as_user("admin", tenant).push(streams).await?;
        }
        for (tenant, _) in pushes.iter().filter(|_| is_flushed) {
            let flushed = skald.as_user("admin", tenant).send(Method::POST, "/flush/tenant", &[], "").await?;
            ensure!(flushed.0 == 204, "{flushed:?}");
        }
    }

    let (start, end) = (start_ns.to_string(), (start_ns + 240 * MINUTE_NS).to_string());
    let times = [("start", &*start), ("end", &*end), ("time", &*end), ("step", "20m"), ("explain", "true")];
    let mut with_streams = 0;
    for (number, case) in cases.iter().enumerate() {
        let (header, is_several) = (case.names().join("|"), case.tenants.len() > 1);
        let (restricted, unbounded) = (skald.as_user(&format!("u{number}"), &header), skald.as_user("admin", &header));
        let mut unoptimized = skald.as_user(&format!("u{number}"), &header);
        unoptimized.headers.push(("x-skald-no-optimizations", "true".to_owned()));
        let oracle = skald.as_user("admin", &format!("only{number}"));
        let pods = (0..STREAMS).map(|n| format!("pod{n:02}"));
        let hidden: Vec<String> = pods.filter(|pod| !visible_pods[number].contains(pod)).collect();
        for (path, params) in requests(rng, is_several) {
            let place =
                || format!("seed {seed}, {}: {path} {params:?}", case.entry("u", &mut StdRng::seed_from_u64(0)));
            let fetch = async |caller: &Caller, label: &str| {
                let own: Vec<_> =
                    params.iter().map(|(name, value)| (*name, value.replace("__tenant_id__", label))).collect();
                let all: Vec<_> = own.iter().map(|(name, value)| (*name, &**value)).chain(times).collect();
                let (status, text) = caller.get(&path.replace("__tenant_id__", label), &all).await?;
                anyhow::Ok((status, text.replace(TENANT_LABEL, "__tenant_id__")))
            };
            // Fill the results cache as an unrestricted user first.
            if path.ends_with("query_range") {
                fetch(&unbounded, "__tenant_id__").await?;
            }
            let got = fetch(&restricted, "__tenant_id__").await?;
            ensure!(!hidden.iter().any(|pod| got.1.contains(pod)), "{}: a hidden stream is in {got:?}", place());
            let slow = fetch(&unoptimized, "__tenant_id__").await?;
            ensure!(!hidden.iter().any(|pod| slow.1.contains(pod)), "{}: a hidden stream is in {slow:?}", place());
            ensure!(comparable(&slow) == comparable(&got), "{}:\n{got:?}\nwithout optimisations:\n{slow:?}", place());
            if !case.may_query {
                ensure!(got.0 == 403, "{}: {got:?}", place());
                continue;
            }
            let expect = fetch(&oracle, TENANT_LABEL).await?;
            let [mut own, mut of_oracle] = [&got, &expect].map(comparable);
            // With a matcher on metadata, these bytes leave out the metadata.
            if number >= USERS && path.ends_with("index/stats") {
                ensure!(own.1["bytes"].take().as_u64() <= of_oracle.1["bytes"].take().as_u64(), "{}", place());
            }
            ensure!(own == of_oracle, "{}:\n{got:?}\nis not\n{expect:?}", place());
            ensure!(got.0 == 200 || got.1.contains("JSONParserErr"), "{}: {got:?}", place());
            with_streams += usize::from(got.1.contains("\"pod\":\"pod"));
        }
        if case.may_query && !is_several {
            let params = [("query", "{pod=~\".+\"}"), ("start", &*start), ("limit", "1000")];
            let stored: Value = serde_json::from_str(&oracle.get("/loki/api/v1/query_range", &params).await?.1)?;
            let expect = lines(&stored["data"]["result"]);
            let got = restricted.tail(&params).await.context("a tail")?.lines(expect.len()).await?;
            ensure!(got == expect, "seed {seed}, user {number}: the tail has {got:?}, not {expect:?}");
        }
    }
    ensure!(with_streams > 2 * USERS, "only {with_streams} answers had streams");
    Ok(())
}
