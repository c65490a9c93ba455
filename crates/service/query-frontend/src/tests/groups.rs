//! Rankings and inner queries of a range that Grafana splits into days.

use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::Value;
use skald_server::AllTenants;

use super::{picks::with_arrived, *};

const DAY: i64 = 24 * HOUR;
const MILLISECOND: i64 = 1_000_000;

const TOP: &str = "{app=`x`} | logfmt | top 7 by took";

/// The values of `ms` that occur in the lines of `p1`, of which each day has only some.
const INNER: &str = "{app=`x`} | logfmt | ms in ({app=`x`} |= `path=p1` | logfmt)";

/// The number of a line, if any, and its arrival, if it has arrived. The other lines have arrived long ago.
type LateLine = Arc<parking_lot::Mutex<(Option<usize>, Option<i64>)>>;

fn world(limits: Limits, late: LateLine) -> World {
    World::new(limits, move |task| {
        let (late, arrival_ns) = *late.lock();
        match task {
            Task::Metric(task) => Ok(instants::evaluate(task).0),
            Task::Leaf(leaf) => Ok(instants::evaluate(leaf.metric.as_ref().unwrap()).0),
            Task::Freshness(task) => {
                let hours = (task.from_ns.div_euclid(HOUR)..=task.to_ns.div_euclid(HOUR)).map(|hour| hour * HOUR);
                let stamps = hours.map(|from_ns| pb::Stamp {
                    from_ns,
                    to_ns: from_ns + HOUR,
                    fingerprint: from_ns as u64 + u64::from(arrival_ns.is_some()),
                    is_sum: false,
                    has_arrivals: Some(false),
                });
                let stamps = Some(pb::Stamps { stamps: stamps.collect() });
                Ok(Outcome::Freshness(pb::FreshnessOutcome { stamps, ..Default::default() }))
            }
            _ => with_arrived(task, |n| if Some(n) == late { arrival_ns.map(|ns| ns as u64) } else { Some(n as u64) }),
        }
    })
}

/// Changes the read state that all tasks report.
fn change_state(world: &World, change: impl Fn(&mut pb::Basis)) {
    world.scheduler.bases.lock().iter_mut().flatten().for_each(change);
}

/// One request of Grafana.
#[derive(Clone, Copy)]
struct Ask<'a> {
    query: &'a str,
    range: (i64, i64),
    group: Option<(i64, i64)>,
    limit: usize,
    direction: &'a str,
    headers: &'a [(&'a str, &'a str)],
    /// True if the tenant was `*`, which the server has replaced.
    is_for_all_tenants: bool,
}

#[derive(Debug)]
struct Answer {
    /// The lines or samples, sorted.
    values: Vec<String>,
    warnings: String,
    tasks: Vec<Task>,
}

impl<'a> Ask<'a> {
    /// The request for a `day` of the last two, of which 0 is the newest.
    fn day(query: &'a str, day: i64) -> Self {
        let (range, group) = ((NOW - (day + 1) * DAY, NOW - day * DAY), Some((NOW - 2 * DAY, NOW)));
        Self { query, range, group, limit: 1000, direction: "backward", headers: &[], is_for_all_tenants: false }
    }

    async fn of(self, world: &World) -> Answer {
        let Self { range: (start, end), limit, direction, .. } = self;
        let query = utf8_percent_encode(self.query, NON_ALPHANUMERIC);
        let parameters = format!("query={query}&start={start}&end={end}&limit={limit}&direction={direction}&step=3600");
        let mut request = Request::get(format!("/loki/api/v1/query_range?{parameters}"));
        if let Some((from_ns, to_ns)) = self.group {
            request = request.header("x-loki-query-group-from", from_ns / MILLISECOND);
            request = request.header("x-loki-query-group-to", to_ns / MILLISECOND);
        }
        if self.is_for_all_tenants {
            request = request.extension(AllTenants);
        }
        let mut request = request.header("x-scope-orgid", "t").body(Body::empty()).unwrap();
        for (name, value) in self.headers {
            request.headers_mut().insert(name.parse::<header::HeaderName>().unwrap(), value.parse().unwrap());
        }
        let (status, body) = world.answer(request).await;
        assert_eq!(status, 200, "{body}");
        let body: Value = serde_json::from_str(&body).unwrap();
        let results = body["data"]["result"].as_array().unwrap().iter();
        let mut values = Vec::from_iter(results.flat_map(|it| it["values"].as_array().unwrap()).map(Value::to_string));
        values.sort();
        Answer { values, warnings: body["warnings"].to_string(), tasks: world.take_tasks() }
    }
}

impl Answer {
    fn has_ranked(&self) -> bool {
        self.tasks.iter().any(|task| matches!(task, Task::Pick(_)))
    }
}

#[tokio::test]
async fn the_parts_of_a_ranking_have_each_winner_once_and_rank_once() {
    let world = world(Limits::default(), Arc::default());
    for ranking in ["top 7 by took", "bottom 2 by took per pod", "last 1 per hit", "first 1 per hit, pod", "first 90"] {
        let query = &format!("{{app=`x`}} | logfmt | {ranking}");
        // Lines lie exactly on the borders of parts of 8 and 1 hours.
        for (direction, part_ns) in [("backward", DAY), ("forward", DAY), ("backward", 8 * HOUR), ("forward", HOUR)] {
            let mut ask = Ask { direction, ..Ask::day(query, 0) };
            let expect = Ask { range: (NOW - 2 * DAY, NOW), group: None, ..ask }.of(&world).await.values;
            let mut starts = Vec::from_iter((NOW - 2 * DAY..NOW).step_by(part_ns as usize));
            if direction == "backward" {
                starts.reverse();
            }
            // The limit just suffices, and Grafana lowers it by the lines that it has.
            ask.limit = expect.len();
            let (mut lines, mut rankings) = (Vec::new(), 0);
            for start in starts {
                let answer = Ask { range: (start, start + part_ns), ..ask }.of(&world).await;
                assert_eq!(answer.warnings, "null", "{ranking} {direction}");
                rankings += usize::from(answer.has_ranked());
                ask.limit = (ask.limit - answer.values.len()).max(1);
                lines.extend(answer.values);
            }
            lines.sort();
            assert!(!expect.is_empty());
            assert_eq!((lines, rankings), (expect, 1), "{ranking} {direction} {part_ns}");
        }
    }
}

#[tokio::test]
async fn a_late_line_changes_no_shared_ranking_and_warns_if_it_wins_in_another() {
    let mut warned = 0;
    for ranking in ["top 60 by took", "last 1 per hit", "first 1 per hit, pod", "first 90"] {
        let query = &format!("{{app=`x`}} | logfmt | {ranking}");
        for (direction, days) in [("backward", [0, 1]), ("forward", [1, 0])] {
            let [first, second] = days.map(|day| Ask { direction, ..Ask::day(query, day) });
            let whole = Ask { range: (NOW - 2 * DAY, NOW), group: None, ..first };
            for n in [0, 1, 13, 81, 159, 161, 238, 239] {
                let late = LateLine::new((Some(n), None).into());
                let [frontend, other] = [(); 2].map(|()| world(Limits::default(), late.clone()));
                let before = whole.of(&frontend).await.values;
                let of_first = first.of(&frontend).await.values;
                let joined = |answer: &Answer| {
                    let mut lines = [&of_first[..], &answer.values[..]].concat();
                    lines.sort();
                    lines
                };
                late.lock().1 = Some(NOW - SECOND);
                let case = format!("{ranking} {direction} {n}");

                let shared = second.of(&frontend).await;
                assert_eq!(
                    (joined(&shared), shared.has_ranked(), &*shared.warnings),
                    (before.clone(), false, "null"),
                    "{case}"
                );

                let after = whole.of(&frontend).await.values;
                let unshared = second.of(&other).await;
                assert_eq!(unshared.warnings.contains("could not share one ranking"), after != before, "{case}");
                assert!(after != before || joined(&unshared) == before, "{case}");
                assert_eq!(second.of(&other).await.warnings, unshared.warnings, "{case}");
                warned += usize::from(after != before);

                let mut refreshed = Vec::new();
                for ask in [first, second] {
                    let answer = ask.of(&other).await;
                    assert_eq!(answer.warnings, "null", "{case}");
                    refreshed.extend(answer.values);
                }
                refreshed.sort();
                assert_eq!(refreshed, after, "{case}");
            }
        }
    }
    assert!(warned > 0);
}

#[tokio::test]
async fn a_ranking_beyond_the_limit_warns_before_grafana_stops() {
    let world = world(Limits::default(), Arc::default());
    let ask = Ask::day("{app=`x`} | last 100", 0);
    // The newest day has 80 of the winners.
    for (limit, lines, is_warned) in [(10, 10, true), (80, 80, true), (99, 80, true), (100, 80, false)] {
        let answer = Ask { limit, ..ask }.of(&world).await;
        assert_eq!((answer.values.len(), answer.warnings.contains("has 100 lines")), (lines, is_warned), "{limit}");
    }
}

#[tokio::test]
async fn the_days_of_a_graph_share_the_inner_query_of_the_whole_range() {
    let world = world(Limits::default(), Arc::default());
    let query = &format!("sum(count_over_time({INNER} [1h]))");
    let whole = (NOW - 3 * DAY, NOW - HOUR);
    let ask = Ask { range: whole, group: None, headers: &[("cache-control", "no-cache")], ..Ask::day(query, 0) };
    let expect = ask.of(&world).await.values;
    let (mut joined, mut separate) = (Vec::new(), Vec::new());
    for day in 0..3 {
        let range = (NOW - (day + 1) * DAY, NOW - day * DAY - HOUR);
        separate.extend(Ask { range, ..ask }.of(&world).await.values);
        // Metric queries begin with the newest day in either direction.
        let answer = Ask { range, group: Some(whole), headers: &[], direction: "forward", ..ask }.of(&world).await;
        assert_eq!(format!("{:?}", answer.tasks).contains("path=p1"), day == 0);
        let reads_other_days = |task: &Task| matches!(task, Task::Freshness(task) if task.from_ns > range.1 + DAY);
        assert!(!answer.tasks.iter().any(reads_other_days), "{day}");
        joined.extend(answer.values);
    }
    joined.sort();
    separate.sort();
    assert_eq!(joined, expect);
    assert_ne!(separate, expect);
}

#[tokio::test]
async fn a_later_day_ranks_again_if_anything_of_its_result_may_differ() {
    let later = Ask::day(TOP, 1);
    let with = |headers| Ask { headers, ..later };
    for (change, ask, ranks_again) in [
        ("", later, false),
        ("59 seconds", later, false),
        ("61 seconds", later, true),
        ("a delete request", later, true),
        ("a retention rule", later, true),
        ("an hour without lines expires", later, false),
        ("the winners of this day expire", later, true),
        ("a refresh that cannot be stored", later, true),
        ("a refresh without ingesters", later, true),
        ("", Ask { is_for_all_tenants: true, ..later }, true),
        ("", Ask::day(TOP, 0), true),
        ("", Ask { group: Some((NOW - 3 * DAY, NOW)), ..later }, true),
        ("", Ask { query: "{app=`x`} | logfmt | top 8 by took", ..later }, true),
        ("", with(&[("x-scope-orgid", "u")]), true),
        ("", with(&[("cache-control", "no-cache")]), true),
        ("", with(&[("x-loki-query-limits", r#"{"maxQueryLookback":"100d"}"#)]), true),
    ] {
        let world = world(Limits::default(), Arc::default());
        change_state(&world, |state| state.horizons_ns = vec![NOW - 2 * DAY]);
        assert!(Ask::day(TOP, 0).of(&world).await.has_ranked());
        match change {
            "59 seconds" => world.now_ns.store(NOW + 59 * SECOND, Ordering::Relaxed),
            "61 seconds" => world.now_ns.store(NOW + 61 * SECOND, Ordering::Relaxed),
            "a delete request" => {
                change_state(&world, |state| state.view = Some(pb::ViewBasis { generation: 1, deletions: 7 }));
            }
            "a retention rule" => change_state(&world, |state| state.retention = 7),
            "an hour without lines expires" => change_state(&world, |state| state.horizons_ns[0] += HOUR),
            "the winners of this day expire" => change_state(&world, |state| state.horizons_ns[0] += DAY),
            "a refresh that cannot be stored" => {
                let state = world.scheduler.bases.lock()[1].take();
                Ask::day(TOP, 0).of(&world).await;
                world.scheduler.bases.lock()[1] = state;
            }
            "a refresh without ingesters" => {
                let cause = pb::omission::Cause::IngestersDown.into();
                world.scheduler.omissions.lock().push(pb::Omission { cause, is_read: true, ..Default::default() });
                Ask::day(TOP, 0).of(&world).await;
                world.scheduler.omissions.lock().clear();
            }
            _ => {}
        }
        assert_eq!(ask.of(&world).await.has_ranked(), ranks_again, "{change} {} {:?}", ask.query, ask.headers);
    }
}

#[tokio::test]
async fn the_lookback_applies_to_the_whole_range() {
    let world = world(Limits::default(), Arc::default());
    let first = Ask::day("{app=`x`} | first 3", 0);
    assert!(first.of(&world).await.values.is_empty());
    // The older day's lines are 35 to 40 hours old.
    let recent = Ask { headers: &[("x-loki-query-limits", r#"{"maxQueryLookback":"30h"}"#)], ..first };
    assert_eq!(recent.of(&world).await.values.len(), 3);
}

#[tokio::test]
async fn an_unusable_group_is_answered_for_the_day_with_a_warning() {
    let world = world(Limits { max_query_length: Period::hours(72), ..Limits::default() }, Arc::default());
    let graph = &*format!("sum(count_over_time({INNER} [1h]))");
    for (query, is_affected) in [(TOP, true), (graph, true), ("{app=`x`}", false)] {
        let day = Ask::day(query, 0);
        let expect = Ask { group: None, ..day }.of(&world).await.values;
        for (ask, warning) in [
            (Ask { group: Some((NOW - 4 * DAY, NOW)), ..day }, "longer than 3d (limits_config.max_query_length)"),
            (Ask { group: Some((NOW - 2 * DAY, NOW - 2 * HOUR)), ..day }, "around start and end"),
            (Ask { group: Some((NOW, NOW - 2 * DAY)), ..day }, "around start and end"),
            (Ask { headers: &[("x-loki-query-group-to", "soon")], ..day }, "around start and end"),
            (Ask { headers: &[("x-loki-query-group-from", "-9223372036854775807")], ..day }, "around start and end"),
            (Ask { group: None, headers: &[("x-loki-query-group-from", "0")], ..day }, "around start and end"),
        ] {
            let answer = ask.of(&world).await;
            assert_eq!(answer.values, expect, "{query} {warning}");
            assert_eq!(answer.warnings.contains(warning), is_affected, "{query}: {}", answer.warnings);
        }
    }
    let in_nanoseconds = Ask { range: (NOW - DAY, NOW + 7), ..Ask::day(TOP, 0) };
    assert_eq!(in_nanoseconds.of(&world).await.warnings, "null");
}
