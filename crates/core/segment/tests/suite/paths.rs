//! Tests the stored sample of a path index, and the limits on stored bytes. LogQL's tests query path indexes.

use std::sync::Arc;

use bytes::Bytes;
use skald_model::{
    FieldReader, LineShape, MetadataUse, PathUse, PathValue, QueryProfile, ShapeUse, Timestamp, Wanted, WantedPaths,
};
use skald_segment::*;

use crate::support::*;

/// The lines of [`sample_line`], in one page. It is never written again.
const SAMPLE: &[u8] = include_bytes!("../samples/format-2-paths.seg");
const SAMPLE_ROWS: u64 = 1200;

/// Returns a number that seems random.
fn mixed(number: u64) -> u64 {
    xxhash_rust::xxh3::xxh3_64(&number.to_le_bytes())
}

/// Returns the members of the sample's documents that have copies.
fn leaves(number: u64) -> [(&'static str, Option<String>); 3] {
    let size = ["null", "true", "\"large\""]
        .get((number % 7) as usize)
        .map_or((number % 23).to_string(), |it| (*it).to_owned());
    let plan = format!("\"{}\"", ["free", "team", "firm"][(mixed(number) % 3) as usize]);
    [
        ("plan", Some(plan)),
        ("size", (mixed(number) % 5 > 1).then_some(size)),
        ("tags", Some(format!("[{}]", number % 2))),
    ]
}

/// Returns a member of few rows, whose column is in the pool.
fn rare(number: u64) -> Option<String> {
    (number % 61 == 7).then(|| format!("\"rare\":\"r{}\"", mixed(number)))
}

fn sample_line(number: u64) -> String {
    let keys = || (0..12).map(|at| mixed(number % 50 * 12 + at) % 4 + at * 4);
    let mut members: Vec<String> =
        leaves(number).into_iter().filter_map(|(key, it)| Some(format!("\"{key}\":{}", it?))).collect();
    // The budget of the copies is a part of the page, so the page must be large enough for all three.
    let random: String = (1..6).map(|at| format!("{:016x}", mixed(number * 8 + at))).collect();
    members.push(format!("\"k{}\":\"{random}\"", mixed(number) % 900));
    let others: String = keys().map(|key| format!("\"counter_{key}\":{},", number * key % 3)).collect();
    let rare = rare(number).map(|member| member + ",").unwrap_or_default();
    match number % 100 {
        97 => String::new(),
        98 => format!("state=s{} took={number}", number % 3),
        99 => format!("started {number}"),
        _ => format!(
            r#"{{{rare}"state":"s{}",{others}"msg":"by user=ann today","o":{{"doc":{{{}}}}}}}"#,
            number % 3,
            members.join(",")
        ),
    }
}

fn folded(count: u64, line: impl Fn(u64) -> String, fields: bool) -> Bytes {
    let rows: Vec<Row> = (0..count).map(|number| row("a", number as i64, 0, &line(number))).collect();
    write(&[to_rows(&rows)], WriterOptions { fields, ..WriterOptions::default() })
}

/// A query that compares all values of its paths.
struct Shown(Arc<QueryProfile>);

impl FieldReader for Shown {
    fn profile(&self) -> &Arc<QueryProfile> {
        &self.0
    }

    fn begin_page(&mut self, _: &[&str]) {}

    fn label_use(&self, _: &str) -> Option<MetadataUse> {
        None
    }

    fn path_use(&mut self, value: &PathValue<'_>) -> PathUse {
        PathUse::compared(value)
    }

    fn uses(&mut self, shape: &dyn LineShape) -> Option<Arc<ShapeUse>> {
        Some(Arc::new(ShapeUse { compared: (0..shape.slots()).collect(), ..ShapeUse::default() }))
    }
}

/// Returns the example of each row for one path, and the bytes that this takes.
fn examples(object: &Bytes, one: Wanted) -> (Vec<String>, u64) {
    let mut wanted = WantedPaths::default();
    wanted.add("label", one);
    let profile = QueryProfile { parses_lines: true, wanted: Some(wanted), ..QueryProfile::default() };
    let index = index(object, &directory(object).sections[0]);
    let page = &plan_read(&index, &|_| true, Timestamp::MIN, Timestamp::MAX, &Columns::ALL).pages[0];
    let (groups, bytes) = grouped(object, page, Shown(Arc::new(profile)), Precision::Exact);
    let line = |&group: &u32| String::from_utf8_lossy(groups.examples.lines.get(group as usize)).into_owned();
    (groups.groups.iter().map(line).collect(), bytes)
}

#[test]
fn the_stored_sample_is_read_by_its_paths() {
    let object = Bytes::from_static(SAMPLE);
    assert_eq!(verify(&object).faults, []);
    assert!(
        read_all(&object).into_iter().map(|row| row.line).eq((0..SAMPLE_ROWS).map(|it| sample_line(it).into_bytes()))
    );
    let path = |keys: &[&str]| Wanted::Path(keys.iter().map(|&key| key.to_owned()).collect());
    let check = |wanted: Wanted, of_json: &dyn Fn(u64) -> Option<String>| {
        let (lines, bytes) = examples(&object, wanted.clone());
        let line = |number: u64| match number % 100 {
            97 => String::new(),
            98 | 99 => "_".to_owned(),
            _ => format!("{{{}}}", of_json(number).unwrap_or_default()),
        };
        assert_eq!(lines, Vec::from_iter((0..SAMPLE_ROWS).map(line)), "{wanted:?}");
        assert!(bytes * 4 < object.len() as u64, "{wanted:?}: {bytes} of {} bytes", object.len());
    };
    check(Wanted::Label("state".to_owned()), &|number| Some(format!("\"state\":\"s{}\"", number % 3)));
    check(path(&["rare"]), &rare);
    check(path(&["absent"]), &|_| None);
    for (at, (key, _)) in leaves(0).into_iter().enumerate() {
        check(path(&["o", "doc", key]), &|it| {
            Some(format!(r#""o":{{"doc":{{"{key}":{}}}}}"#, leaves(it)[at].1.as_ref()?))
        });
    }
    let (pairs, _) = examples(&object, Wanted::Pair("state".to_owned()));
    assert!(pairs.iter().any(|line| line == "_ state=s2"), "{pairs:?}");
}

fn stored_bytes(object: &Bytes, is_counted: impl Fn(Column) -> bool) -> u64 {
    let index = index(object, &directory(object).sections[0]);
    index.pages().iter().flat_map(|page| &page.chunks).filter(|it| is_counted(it.column)).map(|it| it.stored_len).sum()
}

#[test]
fn a_path_index_and_its_extracted_columns_add_at_most_a_tenth() {
    // Extracting every header would double the page.
    let line = |number: u64| {
        let has = |key: &u64| !mixed(number * 64 + key).is_multiple_of(3);
        let headers = (0..24).filter(has).map(|key| format!("\"h{key}\":\"v{}\"", mixed(number + key * 7919) % 6));
        format!(r#"{{"request":{{"headers":{{{}}}}}}}"#, headers.collect::<Vec<_>>().join(","))
    };
    let object = folded(4000, line, true);
    let added = stored_bytes(&object, |column| matches!(column, Column::PATHS | Column::EXTRACTED));
    assert!(stored_bytes(&object, |column| column == Column::EXTRACTED) > 0);
    assert!(added * 11 <= object.len() as u64, "{added} of {} bytes", object.len());
    assert_eq!(verify(&object).faults, []);
}

#[test]
fn identifiers_are_not_extracted() {
    let line = |number: u64| {
        let ids = (0..4)
            .map(|at| format!(r#","id{}":"{:016x}""#, mixed(number * 4 + at) % 16 * 4 + at, mixed(number + at * 7919)));
        format!(r#"{{"span":{{"attributes":{{"plan":"p{}"{}}}}}}}"#, mixed(number) % 3, ids.collect::<String>())
    };
    // A code of `plan` takes less than two bits, and one key of the others two kilobytes.
    let extracted = stored_bytes(&folded(4000, line, true), |column| column == Column::EXTRACTED);
    assert!((1..1000).contains(&extracted), "{extracted}");
}

#[test]
fn a_long_key_above_many_values_is_not_repeated_for_each() {
    // Spelled out, the paths of each of these lines would take more than a gigabyte.
    let line = |number: u64| {
        if number % 400 != 201 {
            return sample_line(number);
        }
        let members = Vec::from_iter((0..12_000).map(|key| format!("\"a{key}\":1"))).join(",");
        format!(r#"{{"o":{{"doc":{{"{number}{}":{{{members}}}}}}}}}"#, "k".repeat(100_000))
    };
    let object = folded(SAMPLE_ROWS, line, true);
    assert!(stored_bytes(&object, |column| column == Column::PATHS) > 0);
    assert_eq!(verify(&object).faults, []);
}

#[test]
fn lines_with_other_keys_each_take_at_most_a_quarter_more_than_text() {
    // The keys of a line, the keys of all lines, and the values of a key.
    for (keys, all_keys, values) in
        [(4, 60, 3), (12, 60, 50), (12, 400, 1), (30, 100, 2), (8, 3000, 1 << 30), (3, 40, 9)]
    {
        for is_json in [true, false] {
            let line = |number: u64| {
                let chosen: std::collections::BTreeSet<u64> =
                    (0..keys).map(|at| mixed(number * 64 + at) % all_keys).collect();
                let pairs = chosen.iter().map(|key| (key, mixed(number << 20 | key) % values));
                match is_json {
                    true => format!(
                        "{{{}}}",
                        Vec::from_iter(pairs.map(|(key, it)| format!("\"key_{key}\":{it}"))).join(",")
                    ),
                    false => Vec::from_iter(pairs.map(|(key, value)| format!("key_{key}={value}"))).join(" "),
                }
            };
            let [columns, text] = [true, false].map(|fields| folded(2000, line, fields).len());
            assert!(columns * 4 <= text * 5, "{keys} of {all_keys} keys: {columns} bytes, and {text} as text");
        }
    }
}

#[test]
fn objects_with_other_keys_each_take_at_most_a_quarter_more_than_text() {
    // Text stores the value of a line once, and columns once for each key.
    let line = |number: u64| {
        let keys: std::collections::BTreeSet<u64> = (0..12).map(|at| mixed(number * 64 + at) % 30).collect();
        let members = keys.iter().map(|key| format!("\"key_{key}\":\"request-{}\"", mixed(number) % 100_000));
        format!(r#"{{"o":{{"doc":{{{}}}}}}}"#, Vec::from_iter(members).join(","))
    };
    let [columns, text] = [true, false].map(|fields| folded(2000, line, fields).len());
    assert!(columns * 4 <= text * 5, "{columns} bytes, and {text} as text");
}
