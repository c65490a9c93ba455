//! Plans over real sections, against a reference that looks at each row.

use std::{collections::BTreeMap, sync::Arc};

use bytes::Bytes;
use skald_effort::Random;
use skald_limits::{Limits, Period, StreamRetention};
use skald_logql_engine::{MetricEvaluator, MetricParams, RangeNeed};
use skald_model::{
    CommitVector, DEMOTED_VALUE, Labels, Rows, RowsBuilder, TenantId, TimeSet, Timestamp, time_range_ns,
};
use skald_retention::{Deletion, Retention, Visible};
use skald_segment::{
    Histogram, Level, ObjectWriter, SectionIndex, SectionKey, StreamMeta, Streams, WriterOptions, sort_rows,
};

use crate::{
    Action, DeleteMatches, Need, Piece, Reason, Size, Slice, StreamTable, classes::CLASSES_MAX, plan, plan_counts,
    presence,
};

const SECOND: i64 = 1_000_000_000;
const MINUTE: i64 = 60 * SECOND;
/// All rows are before this time, which is also the time of the queries.
const END: i64 = 20 * MINUTE;

/// Returns a time that is often on or next to the end of a minute.
fn random_time(random: &mut Random) -> i64 {
    (1 + random.below(18) as i64) * MINUTE + random.one_of(&[0, 0, 1, -1, 7 * SECOND, 30 * SECOND])
}

fn random_times(random: &mut Random) -> TimeSet {
    let count = 1 + random.below(2);
    TimeSet::union(
        (0..count).map(|_| time_range_ns(random_time(random) - 5 * MINUTE, random_time(random) + 5 * MINUTE)),
    )
}

/// A section with its rows.
struct Table {
    index: SectionIndex,
    rows: Rows,
    matches: DeleteMatches,
}

impl StreamTable for Table {
    fn streams(&self) -> &Streams {
        self.index.streams()
    }

    fn metadata_keys(&self) -> &[Arc<str>] {
        self.index.metadata_keys()
    }

    fn histogram(&self) -> Option<Arc<Histogram>> {
        self.index.histogram().unwrap()
    }

    fn maybe_deleted(&self, tested: &Slice) -> Vec<Slice> {
        self.matches.doubtful(tested)
    }
}

impl Table {
    /// Stores rows given as service, pod, time and line. The service `d` has its pods demoted.
    fn new(rows: impl IntoIterator<Item = (&'static str, i64, i64, &'static str)>) -> Self {
        let mut builder = RowsBuilder::new();
        for (number, (service, pod, time, line)) in rows.into_iter().enumerate() {
            let pod = pod.to_string();
            let is_demoted = service == "d";
            let labels =
                Labels::from_pairs([("service_name", service), ("pod", if is_demoted { DEMOTED_VALUE } else { &pod })]);
            let level = ("detected_level", [&b"info"[..], b"error"][number % 2]);
            let metadata = [level].into_iter().chain(is_demoted.then_some(("pod", pod.as_bytes())));
            builder.push(&labels, Timestamp(time), number as u64, format!("{line} {number}").as_bytes(), metadata);
        }
        let rows: Rows = sort_rows(vec![builder.finish()]).collect();
        let key = SectionKey {
            shard: 0,
            tenant: TenantId::new("t").unwrap(),
            window_start: Timestamp(0),
            window_len: END as u64,
        };
        let mut writer = ObjectWriter::new(Vec::new(), WriterOptions::complete(true)).unwrap();
        writer.begin_section(key, Level::FOLDED, 1, CommitVector::new()).unwrap();
        writer.push(&rows).unwrap();
        let (object, directory) = writer.finish(None).unwrap();
        let entry = &directory.sections[0];
        let region = Bytes::from(object).slice(entry.index.start as usize..entry.index.end as usize);
        Self { index: SectionIndex::decode(entry, &region).unwrap(), rows, matches: DeleteMatches::default() }
    }

    fn random(random: &mut Random) -> Self {
        let count = random.one_of(&[3, 30, 300]);
        let pods = random.one_of(&[1, 3, 30]);
        let mut row = || {
            (
                random.one_of(&["a", "b", "c", "d"]),
                random.below(pods) as i64,
                random_time(random),
                random.one_of(&["x", "y"]),
            )
        };
        Self::new((0..count).map(|_| row()))
    }

    /// Finds the minutes of the deleted rows in `slice`.
    fn search(&mut self, slice: &Slice, visible: &mut Visible) {
        let is_deleted = visible.deleted(&self.rows).unwrap();
        let mut found = BTreeMap::<_, Vec<_>>::new();
        for (row, stream) in self.rows_in(slice).into_iter().filter(|(row, _)| is_deleted[*row]) {
            let at = Timestamp(self.rows.timestamps[row]);
            found.entry(stream).or_default().push(self.resolution().whole_cells((at, at.next())));
        }
        self.matches.add(slice, &found);
    }

    fn all(&self) -> Slice {
        Slice { streams: self.streams().all(), times: time_range_ns(0, END).into() }
    }

    /// Returns the numbers of the rows in `slice`, each with that of its stream.
    fn rows_in(&self, slice: &Slice) -> Vec<(usize, usize)> {
        let streams = self.rows.streams().enumerate().filter(|(stream, _)| slice.streams.contains(*stream));
        let rows = streams.flat_map(|(stream, (_, rows))| rows.map(move |row| (row, stream)));
        rows.filter(|(row, _)| slice.times.has(Timestamp(self.rows.timestamps[*row]))).collect()
    }
}

/// A selector with stages, and a test that says the same about the service, pod and line of a row.
type Selector = (&'static str, fn(&str, &str, &[u8]) -> bool);

const SELECTORS: [Selector; 5] = [
    (r#"{service_name="a"}"#, |service, _, _| service == "a"),
    (r#"{pod="1"}"#, |_, pod, _| pod == "1"),
    (r#"{service_name=~"b|d", pod!="0"}"#, |service, pod, _| matches!(service, "b" | "d") && pod != "0"),
    (r#"{service_name="c"} |= "x""#, |service, _, line| service == "c" && line[0] == b'x'),
    (r#"{pod="2"} != "x""#, |_, pod, line| pod == "2" && line[0] != b'x'),
];

/// Returns random rules and requests, and for each row whether they hide it.
fn hide(table: &Table, random: &mut Random) -> (Visible, Vec<bool>) {
    let seconds = |random: &mut Random| random.one_of(&[1200, 1200, 900, 601, 300]);
    let default_secs = seconds(random);
    let rules: Vec<_> = (0..random.below(3)).map(|_| (random.one_of(&SELECTORS[..3]), seconds(random))).collect();
    let requests: Vec<_> = (0..random.below(4))
        .map(|_| {
            (
                random.one_of(&SELECTORS),
                random_time(random) - 4 * MINUTE,
                random_time(random),
                random.one_of(&[None, None, Some(20)]),
            )
        })
        .collect();

    let mut is_hidden = Vec::new();
    for (labels, range) in table.rows.streams() {
        for row in range {
            let service = labels.get("service_name").unwrap();
            let demoted = std::str::from_utf8(table.rows.metadata.value("pod", row)).unwrap();
            let pod = labels.get("pod").filter(|pod| *pod != DEMOTED_VALUE).unwrap_or(demoted);
            let matches = |(_, test): &Selector| test(service, pod, table.rows.lines.get(row));
            let time = table.rows.timestamps[row];
            let secs = rules.iter().find(|(selector, _)| matches(selector)).map_or(default_secs, |(_, secs)| *secs);
            let is_deleted = requests.iter().any(|(selector, from, through, arrived_by)| {
                let has_arrived = arrived_by.is_none_or(|arrival| table.rows.arrivals[row] <= arrival);
                matches(selector) && (*from..=*through).contains(&time) && has_arrived
            });
            is_hidden.push(is_deleted || time < END - secs as i64 * SECOND);
        }
    }

    let rule = |(place, &((selector, _), secs)): (usize, &(Selector, u64))| StreamRetention {
        selector: selector.into(),
        priority: 9 - place as i64,
        period: Period::secs(secs),
    };
    let retention_stream = rules.iter().enumerate().map(rule).collect();
    let limits = Limits { retention_period: Period::secs(default_secs), retention_stream, ..Limits::default() };
    let deletions = requests.iter().map(|&((query, _), from, through, arrived_by)| {
        Deletion::new(query, Timestamp(from), Timestamp(through)).unwrap().arrived_by(arrived_by)
    });
    (Visible::new(Retention::new(&limits).unwrap(), Timestamp(END), deletions.collect::<Vec<_>>()), is_hidden)
}

/// Returns the need of a count by `labels` in consecutive steps of `step_secs`.
fn count_by(labels: &str, step_secs: i64) -> RangeNeed {
    let query = format!(r#"sum by ({labels}) (count_over_time({{service_name=~".+"}}[{step_secs}s]))"#);
    let params =
        MetricParams { start: Timestamp(0), end: Timestamp(2 * END), step_ns: step_secs * SECOND, max_series: 99 };
    MetricEvaluator::new(&skald_logql::parse(&query).unwrap(), params).unwrap().needs()[0].clone()
}

/// Checks that `pieces` have each row of `scope` once, and that each action is right for its rows. The counts must equal
/// those of the rows, by the label `by` and the step.
fn check(table: &Table, scope: &Slice, pieces: &[Piece], is_hidden: &[bool], by: &str, step_secs: i64) {
    let mut planned: Vec<_> = pieces.iter().flat_map(|piece| table.rows_in(&piece.slice)).collect();
    planned.sort_unstable();
    assert_eq!(planned, table.rows_in(scope));
    let key = |stream: usize, level: &[u8], time: i64| {
        let value = table.streams().get(stream).value(by).map_or(level, str::as_bytes);
        (value.to_vec(), (time - 1) / (step_secs * SECOND))
    };
    for Piece { slice, action } in pieces {
        let rows = table.rows_in(slice);
        let is_skipped = matches!(action, Action::Skip(_));
        assert!(action.asks_rows() || rows.iter().all(|(row, _)| is_hidden[*row] == is_skipped), "{action:?}");
        let Action::Count(counter) = action else { continue };
        let mut expect = BTreeMap::new();
        for (row, stream) in rows {
            let level = table.rows.metadata.value("detected_level", row);
            *expect.entry(key(stream, level, table.rows.timestamps[row])).or_insert(0) += 1;
        }
        let mut found = BTreeMap::new();
        for sum in counter.sums(table.streams()) {
            *found.entry(key(sum.stream, sum.level.as_bytes(), sum.at.0)).or_insert(0) += sum.counts.rows;
        }
        assert_eq!(found, expect);
        assert!(found.keys().all(|(value, _)| value != DEMOTED_VALUE.as_bytes()));
    }
}

#[test]
fn each_row_is_in_one_piece_whose_action_is_right_for_it() {
    let mut seen = BTreeMap::new();
    for seed in 0..600 {
        let random = &mut Random::mmix(seed);
        let mut table = Table::random(random);
        let (mut visible, is_hidden) = hide(&table, random);
        for _ in 0..seed % 3 {
            let searched = table.all().with_streams(|_| random.below(5) > 0).at(random_times(random));
            table.search(&searched, &mut visible);
        }
        let dropped = random.one_of(&[4, 1000]);
        let scope = table.all().with_streams(|_| random.below(dropped) > 0).at(random_times(random));
        let copies =
            (random.below(2) == 0).then(|| scope.with_streams(|_| random.below(2) == 0).at(random_times(random)));
        let by = random.one_of(&["service_name", "pod", "detected_level"]);
        let step_secs = random.one_of(&[60, 90, 300, 1200]);
        let counts = count_by(by, step_secs);
        let need = random.one_of(&[Need::Lines, Need::Columns, Need::Counts(&counts), Need::Counts(&counts)]);

        let pieces = plan(&table, &scope, &visible, copies.as_ref(), need);
        check(&table, &scope, &pieces, &is_hidden, by, step_secs);
        let copied = copies.map_or(Vec::new(), |copies| table.rows_in(&copies));
        for Piece { slice, action } in &pieces {
            let is_merged = matches!(action, Action::Merge);
            let is_right = table.rows_in(slice).iter().all(|row| copied.contains(row) == is_merged);
            assert!(is_right || matches!(action, Action::Skip(_)), "seed {seed}");
            *seen.entry(action.describe()).or_insert(0) += 1;
        }

        let (pieces, times) = plan_counts(&table, &scope, &visible, Need::Counts(&counts));
        assert!(pieces.iter().all(|piece| !piece.action.reads_pages()) && times.without(&scope.times).is_empty());
        check(&table, &scope.at(times), &pieces, &is_hidden, by, step_secs);

        let presences = presence(&table, &scope, &visible, &|_| false);
        assert!(presences.iter().map(|found| found.stream).eq(scope.streams.iter()));
        for found in presences {
            let rows = table.rows_in(&scope.with_streams(|stream| stream == found.stream));
            let shown = rows.iter().filter(|(row, _)| !is_hidden[*row]).count() as u64;
            assert!(if shown == 0 { !found.is_certain } else { found.is_listed }, "seed {seed}");
            assert!(!found.is_whole || found.size.rows == shown, "seed {seed}");
        }

        let shown = table.rows.arrivals.iter().zip(&is_hidden).filter(|(_, is_hidden)| !**is_hidden);
        let shown: Vec<u64> = shown.map(|(arrival, _)| *arrival).collect();
        assert_eq!(visible.keep(table.rows.clone()).unwrap().arrivals, shown, "seed {seed}");
    }
    assert!(seen.len() >= 10 && seen.values().all(|count| *count >= 5), "{seen:?}");
}

fn deleting<'q>(requests: impl IntoIterator<Item = (&'q str, i64)>) -> Visible {
    let deletions = requests.into_iter().map(|(query, through)| Deletion::new(query, Timestamp(0), Timestamp(through)));
    Visible::new(Retention::forever(), Timestamp(END), deletions.map(Result::unwrap).collect::<Vec<_>>())
}

#[test]
fn only_the_rows_that_a_request_tests_lose_their_columns() {
    let table = Table::new((0..30).map(|row| (["a", "b", "c"][row as usize % 3], 0, (row / 3 + 1) * MINUTE, "x")));
    // The request, which ends after the fourth minute, and the rows of each action.
    for (query, expect) in [
        (r#"{service_name="other"} |= "x""#, "columns 30"),
        (r#"{service_name="b"}"#, "columns 20, skip 4, columns 6"),
        (r#"{service_name="b"} |= "x""#, "columns 20, rows 4, columns 6"),
        (r#"{pod="0"}"#, "skip 12, columns 18"),
    ] {
        let pieces = plan(&table, &table.all(), &deleting([(query, 4 * MINUTE)]), None, Need::Columns);
        let shown =
            pieces.iter().map(|piece| format!("{} {}", piece.action.describe().0, table.rows_in(&piece.slice).len()));
        assert_eq!(shown.collect::<Vec<_>>().join(", "), expect, "{query}");
    }
}

#[test]
fn a_search_leaves_only_the_minutes_of_its_matches_to_the_rows() {
    // With many pods, the streams of a service share their cells.
    for (pods, has_shared_cells) in [(2, false), (2000, true)] {
        let random = &mut Random::mmix(1);
        let mut row = || (random.one_of(&["a", "b"]), random.below(pods) as i64, random_time(random), "y");
        let mut rows = Vec::from_iter((0..20_000).map(|_| row()));
        rows[0] = ("a", 0, 5 * MINUTE, "x");
        let mut table = Table::new(rows.clone());
        assert_eq!(table.histogram().unwrap().groups() == 2, has_shared_cells);
        let mut visible = deleting([(r#"{} |= "x""#, END)]);
        table.search(&table.all(), &mut visible);
        let pieces = plan(&table, &table.all(), &visible, None, Need::Counts(&count_by("service_name", 60)));
        check(&table, &table.all(), &pieces, &visible.deleted(&table.rows).unwrap(), "service_name", 60);
        let planned = |action| {
            let pieces = pieces.iter().filter(|piece| piece.action.describe().0 == action);
            pieces.map(|piece| table.rows_in(&piece.slice).len()).sum::<usize>()
        };
        rows.retain(|&(service, ..)| service == "a");
        let (inside, outside): (Vec<_>, Vec<_>) = rows.into_iter().partition(|row| (row.2 - 1) / MINUTE == 4);
        let of_stream = inside.iter().filter(|row| row.1 == 0).count();
        // The table has the size of a stream that lies within the minute.
        let cut = inside.iter().filter(|row| row.1 != 0 && outside.iter().any(|other| other.1 == row.1));
        let of_neighbours = if has_shared_cells { cut.count() } else { 0 };
        assert_eq!(["rows", "columns"].map(planned), [of_stream, of_neighbours]);
    }
}

#[test]
fn a_stream_that_only_deleted_rows_put_on_a_list_stays_doubtful_after_a_search() {
    let mut table = Table::new([("a", 0, MINUTE, "x"), ("a", 0, 9 * MINUTE, "x")]);
    let mut visible = deleting([(r#"{} |= "x""#, END)]);
    let between = table.all().at(time_range_ns(4 * MINUTE, 6 * MINUTE).into());
    for searched in [between.clone(), table.all()] {
        table.search(&searched, &mut visible);
        let found = presence(&table, &between, &visible, &|_| false)[0];
        assert!(found.is_doubtful() && !found.may_be_hidden, "{found:?}");
    }
}

#[test]
fn many_requests_make_a_bounded_number_of_pieces() {
    let table = Table::new((0..200).map(|row| ("a", row / 2, 1 + row % 2 * MINUTE, "x")));
    let queries: Vec<String> = (0..90).map(|pod| format!(r#"{{pod="{pod}"}}"#)).collect();
    let visible = deleting(queries.iter().map(String::as_str).zip(1..));
    let pieces = plan(&table, &table.all(), &visible, None, Need::Columns);
    assert!(pieces.len() <= 2 * CLASSES_MAX + 2, "{}", pieces.len());
    assert!(pieces.iter().any(|piece| matches!(piece.action, Action::Rows(Reason::ManyRules))));
    let is_deleted = |labels: &Labels| labels.get("pod").unwrap().parse::<i64>().unwrap() < 90;
    let is_hidden: Vec<bool> =
        table.streams().iter().flat_map(|stream| [is_deleted(&stream.labels()), false]).collect();
    check(&table, &table.all(), &pieces, &is_hidden, "pod", 60);
}

#[test]
fn shares_of_a_stream() {
    // The last time of a stream that begins at 0, the times, and the rows of 100.
    for (last, (from, to), rows) in [
        (99, (0, 100), 100),
        (99, (-5, 500), 100),
        (99, (50, 100), 50),
        (99, (99, 200), 1),
        (99, (0, 1), 1),
        (0, (0, 1), 100),
    ] {
        let (tmin, tmax) = (Timestamp(0), Timestamp(last));
        let stream = StreamMeta { labels: Labels::empty(), rows: 100, first_row: 0, tmin, tmax, raw_bytes: 1000 };
        let streams = Streams::from_metas(&[stream]);
        let slice = Slice { streams: streams.all(), times: time_range_ns(from, to).into() };
        assert_eq!(slice.share_of(&streams.get(0)), Size { rows, bytes: rows * 10 }, "{last} {from} {to}");
    }

    // Many short time ranges have the share of their sum, and those beside the stream have none.
    let (tmin, tmax) = (Timestamp(1000), Timestamp(1999));
    let streams = Streams::from_metas(&[StreamMeta {
        labels: Labels::empty(),
        rows: 20,
        first_row: 0,
        tmin,
        tmax,
        raw_bytes: 200,
    }]);
    for (steps, rows) in [(0..300, 2), (0..100, 0), (200..300, 0)] {
        let times = TimeSet::union(steps.map(|step| time_range_ns(step * 10, step * 10 + 1)));
        assert_eq!(Slice { streams: streams.all(), times }.share_of(&streams.get(0)), Size { rows, bytes: rows * 10 });
    }
}
