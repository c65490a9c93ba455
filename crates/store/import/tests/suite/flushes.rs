//! Lines that agents pushed to both systems, and that Skald's ingesters have not flushed yet.

use std::sync::Arc;

use futures::{FutureExt, future::LocalBoxFuture};
use skald_import::Ingesters;
use skald_limits::{Limits, LimitsTable, Period};
use skald_model::{Labels, Timestamp};

use crate::{
    skald::Skald,
    world::{DAY, Row, World, entries},
};

/// Flushes its row when asked to, or fails if it has none.
struct Ingester(Skald, Option<Row>);

impl Ingesters for Ingester {
    fn wait_for_flush(&self, _: Timestamp) -> LocalBoxFuture<'_, Result<(), String>> {
        let flush = async {
            self.0.flush(self.1.as_ref().ok_or("no flush")?).await;
            Ok(())
        };
        flush.boxed_local()
    }
}

/// A world with three lines of a day that ended nine days ago, of which an ingester may hold one.
async fn world(limits: Limits, flushes: bool) -> World {
    let (mut world, lines) = (World::new(), entries(DAY, 1, 3));
    world.chunk("acme", &[("app", "a")], &lines);
    world.flush(true).await;
    let row = ("acme".to_owned(), Labels::from_pairs([("app", "a")]), lines[0].clone().with("detected_level", "info"));
    let skald = Skald::with_catalog(world.skald.catalog.clone());
    world.destination.ingesters = Some(Arc::new(Ingester(skald, flushes.then_some(row))));
    world.destination.limits = LimitsTable::new(limits);
    world
}

fn accepting(days: u64) -> Limits {
    Limits { reject_old_samples_max_age: Period::days(days), ..Limits::default() }
}

#[tokio::test]
async fn flushes_are_awaited_for_the_days_that_accept_pushes() {
    let unlimited = Limits { reject_old_samples: false, ..accepting(1) };
    for (limits, present) in [(accepting(8), 0), (accepting(9), 1), (accepting(0), 1), (unlimited, 1)] {
        let lines = world(limits, true).await.import().await.lines;
        assert_eq!((lines.present, lines.written), (present, 3 - present));
    }
}

#[tokio::test]
async fn a_missing_flush_stops_only_runs_that_would_write() {
    let mut world = world(accepting(0), false).await;
    let outcome = world.import_through(world.skald.catalog.store().clone(), world.loki_store.clone()).await;
    assert_eq!(outcome.unwrap_err().to_string(), "no flush");
    assert_eq!(world.skald.rows().await, []);

    world.settings.dry_run = true;
    world.import().await;
    world.settings.dry_run = false;
    let ingesters = world.destination.ingesters.take();
    world.import().await;
    world.destination.ingesters = ingesters;
    assert_eq!(world.import().await.days[0].chunk_counts.imported_before, 1);
}
