//! Checks that queries which find their columns by paths agree with the parsers on whole lines, and read little.

use std::{cell::Cell, collections::BTreeSet};

use skald_bench_corpus::Random;
use skald_logql::{QueryError, line_fields, parse};
use skald_logql_engine::{FieldQuery, MetricEvaluator, MetricParams};
use skald_logql_oracle::generate::wide::{self, KEYS, OBJECT_KEYS};
use skald_model::{Labels, Rows, RowsBuilder, Timestamp};
use skald_segment::{Column, WriterOptions, verify};

use crate::{
    columns::{Stored, push_stored},
    compare::{SECOND, batches, cases},
};

fn evaluator(query: &str) -> MetricEvaluator {
    let at = Timestamp(60 * SECOND);
    let params = MetricParams { start: at, end: at, step_ns: 0, max_series: 100_000 };
    MetricEvaluator::new(&parse(query).expect(query), params).expect(query)
}

fn answer(query: &str, push: impl FnOnce(&mut MetricEvaluator) -> Result<(), QueryError>) -> String {
    let mut evaluator = evaluator(query);
    match push(&mut evaluator) {
        Ok(()) => format!("{:?}", evaluator.finish()),
        Err(QueryError::Pipeline { kind, .. }) => kind,
        Err(error) => error.to_string(),
    }
}

/// Returns the answer of the parsers, after it has checked that `stored` gives the same.
#[track_caller]
fn agreed(query: &str, rows: &Rows, stored: &Stored, case: &str) -> String {
    let expect = answer(query, |evaluator| evaluator.push(0, rows));
    let got = answer(query, |evaluator| push_stored(stored, evaluator, &Cell::new(0)));
    assert!(got == expect, "{case}: {query}\nexpected {expect:.900}\ngot      {got:.900}");
    expect
}

fn store(rows: &Rows) -> Stored {
    Stored::new(rows, WriterOptions { fields: true, ..WriterOptions::default() })
}

/// Returns some keys, with their escapes resolved.
fn any_path(random: &mut Random) -> Vec<&'static str> {
    let mut keys: Vec<&str> =
        (0..random.below(3)).map(|_| OBJECT_KEYS[random.skewed(OBJECT_KEYS.len() as u64) as usize]).collect();
    let last = KEYS[random.skewed(KEYS.len() as u64) as usize];
    keys.extend((keys.is_empty() || random.below(12) > 0).then_some(if last.contains('\\') { "n" } else { last }));
    keys
}

fn label_of(keys: &[&str]) -> String {
    let keys: Vec<&str> = keys.iter().map(|key| key.trim()).filter(|key| !key.is_empty()).collect();
    let label = keys.join("_").replace(|it: char| !it.is_ascii_alphanumeric(), "_");
    if label.is_empty() || label == "__error__" { "n".to_owned() } else { label }
}

/// Returns a query, whose paths mostly give one of the `labels`.
fn any_query(random: &mut Random, labels: &BTreeSet<String>) -> String {
    let paths = [(); 2].map(|()| {
        let mut paths: Vec<_> = (0..8).map(|_| any_path(random)).collect();
        paths.swap_remove(paths.iter().position(|keys| labels.contains(&label_of(keys))).unwrap_or(0))
    });
    let [mut a, mut b] = paths.each_ref().map(|keys| label_of(keys));
    let quoted = paths.each_ref().map(|keys| keys.iter().map(|key| format!("[\"{key}\"]")).collect::<String>());
    let value = *random.pick(&["warn", "404", "7", "same", "실패"]);
    let parser = match random.below(17) {
        0..3 => "| json".to_owned(),
        3 | 4 => format!("| json {a}=`{}`, {b}=`{}{}`", quoted[0], quoted[1], random.pick(&["", "", "[0]"])),
        5 => format!("| json x=`{}` | json", quoted[1]),
        6 | 7 => "| json | logfmt".to_owned(),
        8 => (*random.pick(&["| logfmt", "| logfmt | json", "| logfmt n=`level`, n=`user`, dur"])).to_owned(),
        9 => "| fields".to_owned(),
        10 => {
            let [first, second] = paths
                .each_ref()
                .map(|keys| format!("{}{}", keys.join("."), if keys.concat().is_empty() { "n" } else { "" }));
            (a, b) = ("first".to_owned(), "level".to_owned());
            format!("| fields first=`{first}`, level=`{second}`")
        }
        11 => format!("| search `{}{a}:{value}` | json", random.pick(&["", "-"])),
        12..16 => {
            // The label of `fields` may be one that the other parser sets too, and the field one that a filter tests.
            let source = format!("{}{}", random.pick(&[&a, &b]), random.pick(&["", "[*]"]));
            let label = (*random.pick(&["first", "first", &a, &b])).to_owned();
            let fields = format!("| fields {label}=`{source}`");
            let path = format!("| json {b}=`{}`", quoted[1]);
            let other = *random.pick(&["| json", "| json", &path, "| logfmt", "| json | logfmt", "| logfmt --strict"]);
            a = format!("{label}{}", random.pick(&["", "", "", "_extracted"]));
            if random.below(4) == 0 { format!("{other} {fields}") } else { format!("{fields} {other}") }
        }
        _ => {
            let search = format!("| search `{a}:{value} OR 결과:실패 OR {b}:>300`");
            (a, b) = ("app".to_owned(), "level".to_owned());
            search
        }
    };
    if random.below(10) == 0 {
        b = format!("{a}_extracted");
    }
    let before = *random.pick(&["", "", "", "|= `warn`", "!= `404`"]);
    let filter = match random.below(8) {
        0 => format!("| {b}=`{value}`"),
        1 => format!("| {b}!=``"),
        2 => format!("| {b} > 300"),
        _ => String::new(),
    };
    let lines = format!("{{app=~`.+`}} {before} {parser} {filter}");
    match random.below(8) {
        0 => format!("max_over_time({lines} | unwrap {b} | __error__=`` [2m]) by ({a})"),
        1 => format!("sum by ({a}) (bytes_over_time({lines} | drop __error__, __error_details__ [2m]))"),
        2 => {
            format!("sum by ({a}) (count_over_time({lines} | __error__!=`` | drop __error__, __error_details__ [2m]))")
        }
        3 | 4 => format!("sum by ({a}, {b}) (count_over_time({lines} | drop __error__, __error_details__ [2m]))"),
        _ => format!("sum by ({a}) (count_over_time({lines} | __error__=`` [2m]))"),
    }
}

#[test]
fn generated_queries_of_wide_lines_agree_with_the_parsers() {
    let (mut with_index, mut with_extracted, mut with_series) = (0, 0, 0);
    let seeds = cases(64);
    for seed in 0..u64::from(seeds) {
        let mut random = Random::new(seed);
        let rows = batches(&wide::rows(&mut random, 150_000), &[]).remove(0);
        let stored = Stored::new(&rows, WriterOptions { fields: true, ..WriterOptions::default() });
        assert_eq!(verify(&stored.object).faults, [], "seed {seed}");
        with_index += u32::from(stored.place_of(Column::PATHS).is_some());
        with_extracted += u32::from(stored.place_of(Column::EXTRACTED).is_some());
        let mut labels = BTreeSet::new();
        for line in rows.lines.iter().step_by(10) {
            line_fields(line, &mut |field| _ = labels.insert(label_of(&[field.name])));
        }
        for _ in 0..52 {
            let answer = agreed(&any_query(&mut random, &labels), &rows, &stored, &format!("seed {seed}"));
            with_series += u32::from(answer.matches("labels").count() > 1);
        }
    }
    assert!(with_index > seeds / 3 && with_extracted > seeds / 5, "{with_index} {with_extracted}");
    assert!(with_series > seeds * 10, "{with_series}");
}

fn rows_of(count: i64, mut line: impl FnMut(&mut Random) -> String) -> Rows {
    let (mut random, mut rows) = (Random::new(7), RowsBuilder::new());
    let stream = Labels::from_pairs([("app", "a")]);
    (0..count).for_each(|row| rows.push(&stream, Timestamp(SECOND + row), 0, line(&mut random).as_bytes(), []));
    rows.finish()
}

/// Returns members with `count` of 64 keys and random values, which are the same for each `form`.
fn members(form: u64, count: u64, random: &mut Random) -> Vec<String> {
    let mut of_form = Random::new(form);
    let keys: BTreeSet<u64> = (0..count).map(|_| of_form.below(64)).collect();
    keys.into_iter().map(|key| format!("\"attribute_{key}\":\"{:08x}\"", random.below(1 << 32))).collect()
}

/// Returns orders in many shapes, with a document in which most have a plan and a size.
fn orders() -> Rows {
    rows_of(1500, |random| {
        let mut document = members(random.below(300), 4, random);
        let plan = format!(r#""account":{{"plan":"{}","결과":{}}}"#, random.pick(&["free", "team"]), random.below(4));
        document.extend((random.below(5) > 0).then_some(plan));
        let others = members(random.below(60), 16, random).join(",");
        let state = random.below(3);
        format!(
            r#"{{"state":"s{state}",{others},"note":"by user=ann today","order":{{"doc":{{{}}}}}}}"#,
            document.join(",")
        )
    })
}

fn count_by(labels: &str, stages: &str) -> String {
    format!("sum by ({labels}) (count_over_time({{app=`a`}} {stages} | drop __error__, __error_details__ [2m]))")
}

/// Checks the answer of `query`, and that it comes from the stored path index and a small part of the page.
#[track_caller]
fn assert_reads_little(query: &str, rows: &Rows, stored: &Stored) {
    assert!(agreed(query, rows, stored, "").contains("labels"), "{query}");
    let need = evaluator(query).needs()[0].clone();
    let mut reader = FieldQuery::new(need.fields.clone().unwrap()).unwrap();
    let page = &stored.pages_of(&need)[0];
    stored.fetched_bytes.set(0);
    let found = stored.grouped(page, &stored.condition(&need.selector), &mut reader).unwrap();
    let (groups, bytes) = (&found.groups[0], stored.fetched_bytes.get());
    assert!(found.has_used_path_index, "{query}");
    assert!(bytes * 10 < page.bytes(), "{query}: {bytes} of {} bytes", page.bytes());
    assert!(groups.examples.len() <= 5 && groups.whole_rows == 0, "{query}: {} examples", groups.examples.len());
}

#[test]
fn a_key_at_any_depth_takes_few_bytes_and_few_examples() {
    let rows = orders();
    let stored = store(&rows);
    let nested = "order_doc_account_plan";
    for query in [
        count_by("state", "| json"),
        count_by(nested, "| json"),
        count_by("plan", "| json plan=`order.doc.account.plan`"),
        count_by(nested, "| json | logfmt"),
        count_by(nested, "| fields"),
        count_by("plan", "| fields plan=`order.doc.account.plan`"),
        count_by("result", "| fields result=`order.doc.account.결과`"),
        count_by("app", "| search `state:s1`"),
        count_by("state", &format!("| json | {nested}=`team`")),
        count_by("all", &format!("| fields all=`state[*]` | json | {nested}=`team` | state!=`s1`")),
        count_by("all", "| fields all=`state[*]` | json | state!=`s1`"),
        r#"max_over_time({app=`a`} | json n=`order.doc.account["결과"]` | n!=`` | unwrap n [2m]) by (app)"#.to_owned(),
    ] {
        assert_reads_little(&query, &rows, &stored);
    }
    // This pair is in a string, which no path shows.
    assert!(agreed(&count_by("user", "| json | logfmt"), &rows, &stored, "").contains("user"));
}

#[test]
fn a_frequent_nested_key_whose_values_repeat_is_extracted_however_long_they_are() {
    for (words, agents) in [(1, 200), (8, 200), (400, 20)] {
        let rows = rows_of(500, |random| {
            let mut of_agent = Random::new(random.below(agents));
            let agent: String = (0..=words).map(|_| format!("{:08x} ", of_agent.below(1 << 32))).collect();
            let others = members(random.below(300), 12, &mut Random::new(random.below(4))).join(",");
            format!(r#"{{"req":{{"headers":{{{others},"user-agent":"{agent}"}}}}}}"#)
        });
        let stored = store(&rows);
        let query = count_by("req_headers_user_agent", "| json");
        agreed(&query, &rows, &stored, "");
        let need = evaluator(&query).needs()[0].clone();
        let mut reader = FieldQuery::new(need.fields.clone().unwrap()).unwrap();
        let found = stored.grouped(&stored.pages_of(&need)[0], &stored.condition(&need.selector), &mut reader).unwrap();
        assert!(found.has_used_path_index && found.groups[0].examples.len() == 1, "{words} words");
    }
}

#[test]
fn the_pairs_of_logfmt_in_many_shapes_have_paths_too() {
    let rows = rows_of(1500, |random| {
        let others = members(random.below(60), 16, random).join(" ").replace("\":", "=").replace("\"attr", "attr");
        // The colour code must not make the backslash escape the quote, which would hide the pairs after it.
        let note = *random.pick(&["\x1b[1mC:\\\x1b[0m", "state=s9", r#"{\"state\":9}"#, "a - b [c] "]);
        format!("{others} note=\"{note}\" state=s{} 결과={} status=200", random.below(3), random.below(2))
    });
    let stored = store(&rows);
    for query in [
        count_by("state", "| logfmt"),
        count_by("state", "| json | logfmt"),
        count_by("state", "| fields"),
        count_by("status", "| fields | state=`s1`"),
        count_by("result", "| fields result=`결과`"),
        count_by("app", "| search `state:s1`"),
        count_by("app", "| search `결과:1 -status:>=500`"),
    ] {
        assert_reads_little(&query, &rows, &stored);
    }
    agreed(&count_by("note, state", "| fields"), &rows, &stored, "");
}

#[test]
fn a_corrupt_path_index_or_extracted_column_changes_no_answer_and_loses_no_row() {
    let rows = orders();
    let mut stored = store(&rows);
    let intact = stored.object.clone();
    for (column, part) in [(Column::PATHS, "directory of paths"), (Column::EXTRACTED, "copies of nested values")] {
        let place = stored.place_of(column).unwrap();
        for at in [place.start, place.start.midpoint(place.end), place.end - 1] {
            let mut bytes = intact.to_vec();
            bytes[at] ^= 1;
            stored.object = bytes.into();
            for stages in ["| json", "| fields", "| search `order.doc.account.plan:team` | json"] {
                agreed(&count_by("state, order_doc_account_plan", stages), &rows, &stored, part);
            }
            let found = verify(&stored.object);
            assert_eq!((found.rows, found.faults.len(), found.harmless_faults), (1500, 1, 1), "{part}");
            assert!(found.faults[0].location.part.ends_with(part), "{}", found.faults[0]);
        }
    }
}
