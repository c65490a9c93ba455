//! The stamps of freshness tasks change with the rows of their times, and only with those.

use skald_wire::pb::{self, query_task::Task, task_outcome::Outcome};

use super::fakes::{Location, Row, SECOND, WINDOW, World, row};

/// Times of a folded row, a flushed row, two rows in memory, and no row.
const SECONDS: [i64; 5] = [100, 200, 300, 400, 500];

fn row_at(second: i64) -> Row {
    row("a", WINDOW + second * SECOND, second as u64, "line")
}

async fn world() -> World {
    world_of([Location::Folded, Location::Flushed(1), Location::Memory(0), Location::Memory(0)]).await
}

async fn world_of(locations: [Location; 4]) -> World {
    let rows: Vec<_> = SECONDS.into_iter().zip(locations).map(|(second, at)| (row_at(second), vec![at])).collect();
    World::new(&rows).await
}

/// Returns those of [`SECONDS`] that have kept none of their fingerprints.
fn invalid(before: &[Vec<u64>; 5], after: &[Vec<u64>; 5]) -> Vec<i64> {
    let has_changed = |&at: &usize| !after[at].iter().any(|fingerprint| before[at].contains(fingerprint));
    (0..SECONDS.len()).filter(has_changed).map(|at| SECONDS[at]).collect()
}

/// Returns the fingerprints of each of [`SECONDS`].
async fn fingerprints(world: &World) -> [Vec<u64>; 5] {
    let to_ns = WINDOW + 3600 * SECOND;
    let parts = vec![pb::TimeStretch { from_ns: WINDOW, to_ns }];
    let task = pb::FreshnessTask { from_ns: WINDOW, to_ns, parts, ..Default::default() };
    let Outcome::Freshness(outcome) = world.run(Task::Freshness(task)).await else { panic!("the task failed") };
    let stamps = outcome.stamps.unwrap().stamps;
    SECONDS.map(|second| {
        let own = stamps.iter().filter(|stamp| (stamp.from_ns..stamp.to_ns).contains(&row_at(second).time));
        own.map(|stamp| stamp.fingerprint).collect()
    })
}

#[tokio::test]
async fn a_change_invalidates_only_its_own_times() {
    let cases: [(&str, fn(&World), &[i64]); 6] = [
        ("nothing", |_| (), &[]),
        ("another replica gets a row", |world| world.store(1, &[row_at(300)]), &[300]),
        ("a late row", |world| world.store(2, &[row_at(100)]), &[100]),
        ("a new row", |world| world.store(2, &[row_at(500)]), &[500]),
        ("a delete request", |world| world.delete("{app=\"a\"}", row_at(200).time, row_at(300).time), &[200, 300]),
        ("a silent ingester", |world| world.kill(2), &[300, 400]),
    ];
    for (name, change, expected) in cases {
        let world = world().await;
        let before = fingerprints(&world).await;
        change(&world);
        let after = fingerprints(&world).await;
        assert_eq!(invalid(&before, &after), expected, "{name}");
    }
}

#[tokio::test]
async fn unflushed_times_have_no_stamp_while_an_ingester_is_silent() {
    let world = world().await;
    world.kill(2);
    assert_eq!(fingerprints(&world).await.map(|own| !own.is_empty()), [true, true, false, false, true]);
}

#[tokio::test]
async fn rows_keep_their_stamps_wherever_they_lie() {
    let before = fingerprints(&world().await).await;
    for location in [Location::Memory(2), Location::Flushed(0), Location::Folded] {
        let after = fingerprints(&world_of([location; 4]).await).await;
        assert_eq!(invalid(&before, &after), [0; 0], "{location:?}");
    }
}
