//! The page and the query of `docs/format/columns.md`.

use skald_logql::parse;
use skald_logql_engine::{FieldQuery, MetricEvaluator, MetricParams};
use skald_model::{Labels, LineCondition, RowsBuilder, Timestamp};
use skald_segment::{Codec, Grouped, Groups, PageReader, Precision, Reply, WriterOptions};

use crate::{columns::Stored, compare::SECOND};

const DOCUMENT: &str = include_str!("../../../../../docs/format/columns.md");

/// Returns the lines of the first code block after `heading`.
fn block(heading: &str) -> Vec<&'static str> {
    DOCUMENT.split_once(heading).unwrap().1.split("```").nth(1).unwrap().lines().skip(1).collect()
}

fn stored() -> Stored {
    let (mut rows, stream) = (RowsBuilder::new(), Labels::from_pairs([("app", "shop")]));
    for (second, line) in (0..).zip(block("## The lines").repeat(40)) {
        rows.push(&stream, Timestamp(second * SECOND), 0, line.as_bytes(), []);
    }
    Stored::new(&rows.finish(), WriterOptions { codec: Codec::None, fields: true, ..WriterOptions::default() })
}

#[test]
fn the_writer_produces_the_documented_head() {
    let digits: String = block("### Head").iter().flat_map(|line| line.split('|').next().unwrap().split(' ')).collect();
    let head: String = stored().index.pages()[0].head.iter().map(|byte| format!("{byte:02x}")).collect();
    assert_eq!(head, digits);
}

#[test]
fn the_query_fetches_the_documented_bytes_and_gets_two_examples() {
    let (stored, at) = (stored(), Timestamp(200 * SECOND));
    let params = MetricParams { start: at, end: at, step_ns: 0, max_series: 10 };
    let evaluator = MetricEvaluator::new(&parse(block("## One query")[0]).unwrap(), params).unwrap();
    let need = &evaluator.needs()[0];
    let readers = &mut [FieldQuery::new(need.fields.clone().unwrap()).unwrap()];
    let mut operation = Groups { condition: &LineCondition::Always, readers, precision: Precision::Exact };
    let mut page = PageReader::new(stored.pages_of(need).remove(0));

    let Reply::Missing(missing) = page.ask(&mut operation).unwrap() else { panic!("an answer without its bytes") };
    let fetched = stored.fetch(&missing.ranges);
    assert_eq!((fetched.concat().len(), page.page().bytes()), (129, 209));
    page.supply(missing, &mut fetched.into_iter());

    let Reply::Answer(Grouped::Groups(answer)) = page.ask(&mut operation).unwrap() else { panic!("no groups") };
    let groups = &answer.groups[0];
    assert_eq!(groups.examples.len(), 2);
    for (example, rows) in groups.sizes.iter().enumerate() {
        let row = format!("| `{}` | {rows} |", groups.examples.lines.get(example).escape_ascii());
        assert!(DOCUMENT.contains(&row), "{row}");
    }
}
