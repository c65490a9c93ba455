//! Surveys with a sample ratio read that part of the pages, and chosen values are counted exactly without one.

use std::collections::BTreeMap;

use skald_wire::pb::{self, query_task::Task, survey_task::Question};
use xxhash_rust::xxh3::xxh3_64;

use super::{
    fakes::{Location, World},
    surveys::{ALL, LineOf, ROWS, counts, fields, line_of_any_format, run_query, task, world_of, worlds_of},
};

/// Returns a line with an object of too many forms for shapes. Its members repeat, collide, or are empty or elsewhere.
fn nested_line(i: usize) -> (&'static str, String) {
    let n = xxh3_64(&i.to_le_bytes()) as usize % 9973;
    let (db, other) = (["a", "b", "", r"\u00e9"][n % 4], n % 97);
    let members = match n % 11 {
        0 => format!(r#""db":"{db}","k{other}":1,"db":"later""#),
        1 => format!(r#""k{other}":1,"lock.mode":"w""#),
        2 => format!(r#""db":["{db}","second"],"k{other}":1"#),
        _ => format!(r#""k{other}":1,"db":"{db}","lock":{{"m{}":0,"mode":{}}}"#, n % 31, n % 3),
    };
    let line = match i % 50 {
        0 => format!("cmd_db=pair took={n}"),
        1 => format!(r#"{{"cmd_db":"flat","took":"","app":"{db}"}}"#),
        2 => format!(r#"{{"cmd":{{{members},"cut"#),
        _ => format!(r#"{{"cmd":{{{members}}},"took":{n},"ok":{}}}"#, n.is_multiple_of(4)),
    };
    (["a", "b"][i % 2], line)
}

fn values(only: &[(&str, &str)]) -> Question {
    let only = only.iter().map(|&(field, value)| pb::FieldValue { field: field.into(), value: value.into() });
    Question::Values(pb::ValuesRequest { only: only.collect(), derives: false })
}

/// Returns all lines, and those of each field and value. The empty value has the lines with the field.
async fn counted(world: &World, task: pb::SurveyTask) -> (u64, BTreeMap<(String, String), u64>) {
    let counts = run_query(world, task).await.values.remove(0);
    let mut lines = BTreeMap::new();
    for pb::FieldCounts { present, values, .. } in counts.fields {
        let present = present.unwrap();
        lines.extend(values.into_iter().map(|value| ((present.text.clone(), value.text), value.lines)));
        lines.insert((present.text, String::new()), present.lines);
    }
    (counts.lines, lines)
}

#[tokio::test]
async fn chosen_values_have_the_counts_that_all_values_have() {
    let nested = [("cmd_db", "a"), ("cmd_db", "é"), ("cmd_db", "later"), ("cmd_db", "pair"), ("cmd_lock_mode", "w")];
    let flat = [("cmd_k5", ""), ("took", ""), ("ok", "true"), ("note", "x"), ("app", "a"), ("app_extracted", "a")];
    let of_any_format = [("o_k3", "ada"), ("o_k5", ""), ("user_name", "결제"), ("status", ""), ("tags", "t1")];
    let cases: [(LineOf, _, _); 2] = [
        (nested_line, [&nested[..], &flat].concat(), "| json | ok=`true`"),
        (line_of_any_format, of_any_format.to_vec(), "!= `404`"),
    ];
    for (line, only, stages) in cases {
        let [in_memory, others @ ..] = worlds_of(line).await;
        for query in [ALL.to_owned(), format!("{ALL} {stages}")] {
            let (lines, all) = counted(&in_memory, task(&query, values(&[]))).await;
            for world in &others {
                let (found_lines, found) = counted(world, task(&query, values(&only))).await;
                assert_eq!(found_lines, lines);
                for key in only.iter().map(|&(field, value)| (field.to_owned(), value.to_owned())) {
                    assert_eq!(found[&key], all.get(&key).copied().unwrap_or(0), "{query}: {key:?}");
                }
            }
        }
    }
}

#[tokio::test]
async fn a_ratio_reads_that_part_of_the_pages_and_scales_its_counts() {
    let line: LineOf =
        |i| ("a", format!("u={} t={}ms", ["ada", "bob", "bob", "bob"][i % 4], xxh3_64(&i.to_le_bytes())));
    let quarter = |question| pb::SurveyTask { sample_ppm: 250_000, ..task(ALL, question) };
    let folded = world_of(line, |_| vec![Location::Folded]).await;
    let all = folded.stats(Task::Survey(task(ALL, values(&[])))).await.pages_read;
    for question in [values(&[]), counts(&["u=ada <_>"]), Question::Examples(50), fields(None)] {
        let read = folded.stats(Task::Survey(quarter(question.clone()))).await.pages_read;
        assert!(all > 12 && read * 3 <= all, "{question:?}: {read} of {all}");
        assert!(run_query(&folded, quarter(question)).await.sampled);
    }
    let stored_bytes = async |task| run_query(&folded, task).await.stored_bytes;
    assert_eq!(
        stored_bytes(quarter(Question::Examples(50))).await,
        stored_bytes(task(ALL, Question::Examples(50))).await
    );
    assert!(run_query(&folded, quarter(fields(None))).await.fields.iter().any(|field| field.name == "u"));

    // Copies are merged before rows are drawn, so they count once.
    let is_near = |found: f64, expect: usize| (found / expect as f64 - 1.0).abs() < 0.3;
    for world in worlds_of(line).await {
        let (lines, found) = counted(&world, quarter(values(&[]))).await;
        let of_bob = found[&("u".to_owned(), "bob".to_owned())];
        assert!(is_near(lines as f64, ROWS) && is_near(of_bob as f64, ROWS * 3 / 4), "{of_bob} of {lines}");
        let outcome = run_query(&world, quarter(counts(&["u=ada <_>"]))).await;
        assert!(outcome.sampled && is_near(outcome.counts[0].lines.iter().sum(), ROWS / 4), "{outcome:?}");
    }
}
