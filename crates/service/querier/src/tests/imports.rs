//! A line that was imported from Loki and also pushed appears once, wherever the pushed copy is.

use skald_wire::pb::{self, query_task::Task, survey_task::Question, task_outcome::Outcome};

use super::{
    count, expected,
    fakes::{Location, Row, SECOND, WINDOW, World, row},
    lines, log_task, mixed_locations,
};

/// An arrival number as a distributor assigns it. Being a multiple of 12, it adds no metadata in the fakes.
pub(super) const PUSHED: u64 = 12 << 50;
const LINES: usize = 600;

/// A third of the lines is only imported, a third only pushed, and a third both. Returns the stored rows, and each line
/// once.
fn stored(pushed_to: fn(usize) -> Vec<Location>) -> [Vec<(Row, Vec<Location>)>; 2] {
    let (mut all, mut once) = (Vec::new(), Vec::new());
    for i in 0..LINES {
        let line = row(["a", "b"][i % 2], WINDOW + i as i64 * 20 * SECOND, 0, &format!("line {i}"));
        let pod = ("pod", (i % 5).to_string());
        let imported = Row { labels: vec![("__stream_shard__", "1".into()), pod.clone()], ..line.clone() };
        // The next arrival number but one adds a detected level.
        let demoted = if i % 4 == 0 { vec!["pod"] } else { Vec::new() };
        let pushed = Row { arrival: PUSHED + 2, labels: vec![pod], demoted, ..line };
        let versions = [(imported, vec![Location::Imported]), (pushed, pushed_to(i))];
        let versions = [&versions[..1], &versions[1..], &versions[..]][i % 3];
        all.extend_from_slice(versions);
        once.push(versions[0].clone());
    }
    [all, once]
}

pub(super) async fn pattern_count(world: &World) -> f64 {
    let question = Question::Counts(pb::CountsRequest { patterns: vec!["line <_>".into()], step_ns: 600 * SECOND });
    let pb::LogTask { query, from_ns, to_ns, .. } = log_task(true, 0);
    let task = pb::SurveyTask { query, from_ns, to_ns, bytes_max: 1 << 30, sample_ppm: 0, question: Some(question) };
    match world.run(Task::Survey(task)).await {
        Outcome::Survey(outcome) => outcome.counts[0].lines.iter().sum(),
        other => panic!("not a survey's outcome: {other:?}"),
    }
}

#[tokio::test]
async fn pushed_copies_of_imported_lines_are_hidden() {
    let layouts: [fn(usize) -> Vec<Location>; 4] =
        [|_| vec![Location::Memory(0)], |_| vec![Location::Flushed(1)], |_| vec![Location::Folded], mixed_locations];
    for (layout, pushed_to) in layouts.into_iter().enumerate() {
        let [all, once] = stored(pushed_to);
        let (world, mut expect) = (World::new(&all).await, expected(&once));
        assert_eq!((count(&world).await, pattern_count(&world).await), (LINES as f64, LINES as f64), "{layout}");
        for (backward, limit) in [(false, 5000), (false, 40), (true, 40)] {
            expect.sort_by_key(|(_, time, _)| if backward { -time } else { *time });
            let mut first = expect[..limit.min(LINES)].to_vec();
            let mut found = lines(&world, log_task(backward, limit as u64)).await;
            first.sort();
            found.sort();
            assert_eq!(found, first, "layout {layout}, backward {backward}, limit {limit}");
        }
    }
}
