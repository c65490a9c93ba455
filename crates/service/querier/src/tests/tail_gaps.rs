//! Live tails show each line once, or count it as skipped, whatever their feed loses.

use std::sync::Arc;

use futures::StreamExt;
use serde_json::Value;
use skald_ring::{floor_name, floor_slot};
use tokio_tungstenite::tungstenite::Message;

use super::{
    fakes::{Location, Row, SECOND, World, row},
    live::{NOW, Socket, connect, serve},
};

/// A client that uses cursors.
struct Client {
    socket: Socket,
    /// Lines without their padding.
    lines: Vec<String>,
    skipped: usize,
    cursor: String,
}

impl Client {
    async fn open(world: &World, params: &str) -> Self {
        let socket =
            connect(&serve(world).await, &format!("query={{app=%22a%22}}!=%22noise%22&{params}")).await.unwrap();
        Self { socket, lines: Vec::new(), skipped: 0, cursor: String::new() }
    }

    /// Reads until it has a cursor, and `total` lines have been shown or skipped.
    async fn read(&mut self, total: usize) {
        while self.cursor.is_empty() || self.lines.len() + self.skipped < total {
            let Message::Text(text) = self.socket.next().await.unwrap().unwrap() else { continue };
            let message: Value = serde_json::from_str(&text).unwrap();
            let values = message["streams"].as_array().unwrap().iter().flat_map(|s| s["values"].as_array().unwrap());
            self.lines.extend(values.map(|value| value[1].as_str().unwrap().split(' ').next().unwrap().to_owned()));
            self.skipped += message["dropped_count"].as_u64().unwrap_or(0) as usize;
            self.cursor = message["cursor"].as_str().unwrap().to_owned();
        }
    }

    /// Reads `total` lines, and checks with one more live line that no others follow.
    async fn read_exactly(&mut self, world: &World, total: usize) {
        self.read(total).await;
        world.send_live(2, &row("a", NOW + SECOND, (NOW + SECOND) as u64, "end")).await;
        self.read(total + 1).await;
        assert_eq!(self.lines.pop().as_deref(), Some("end"));
        assert_eq!(self.lines.len() + self.skipped, total);
    }
}

/// Returns `count` numbered rows of `bytes` that arrived from `from_ns` on.
fn numbered(from_ns: i64, count: i64, bytes: usize) -> Vec<Row> {
    let padding = " ".repeat(bytes);
    (0..count).map(|i| row("a", from_ns + i, (from_ns + i) as u64, &format!("{i}{padding}"))).collect()
}

fn numbers(range: std::ops::Range<usize>) -> Vec<String> {
    range.map(|i| i.to_string()).collect()
}

#[tokio::test]
async fn a_tail_begins_with_the_newest_lines() {
    let world = World::new(&[]).await;
    world.store(0, &numbered(NOW - SECOND, 4_000, 0));
    for (limit, first) in [("", 3_900), ("&limit=5000", 0)] {
        let mut client = Client::open(&world, &format!("cursor=new{limit}")).await;
        client.read_exactly(&world, 4_000 - first).await;
        assert_eq!(client.lines, numbers(first..4_000));
    }
}

#[tokio::test]
async fn a_burst_that_ingesters_drop_arrives_whole_and_in_order() {
    let world = World::new(&[]).await;
    let mut client = Client::open(&world, "cursor=new").await;
    client.read(0).await;
    // More than one piece, all with one timestamp that is days old.
    let mut burst = numbered(NOW, 2_000, 2_500);
    burst.iter_mut().for_each(|row| row.time = NOW - 300_000 * SECOND);
    world.store(0, &burst);
    world.store(1, &burst[..50]);
    world.send_live(0, &burst[0]).await;
    world.send_dropped(0, &burst[1..1_999]).await;
    world.send_live(0, &burst[1_999]).await;
    world.send_live(1, &burst[0]).await;
    client.read_exactly(&world, 2_000).await;
    assert_eq!(client.lines, numbers(0..2_000));
}

#[tokio::test]
async fn a_tail_whose_client_stalls_keeps_reading_its_ingesters_and_loses_nothing() {
    let world = World::new(&[]).await;
    let mut client = Client::open(&world, "cursor=new").await;
    client.read(0).await;
    // More than the socket, the session and the backlog hold, so the ingester would otherwise wait for ever.
    let rows = numbered(NOW, 300, 100_000);
    world.store(0, &rows);
    for row in &rows {
        world.send_live(0, row).await;
    }
    client.read_exactly(&world, 300).await;
    assert_eq!(client.lines, numbers(0..300));
    assert!(world.executor.metrics.tail_catch_ups.get() > 0);
}

#[tokio::test]
async fn a_deleted_line_that_is_pushed_again_stays_hidden() {
    let world = World::new(&[]).await;
    let mut client = Client::open(&world, "cursor=new").await;
    client.read(0).await;
    world.delete("{app=\"a\"} |= \"secret\"", 0, NOW);
    world.rings.send_modify(|rings| _ = Arc::make_mut(rings).raise_generation(&floor_name(floor_slot("t")), 1, 0));
    let late = [row("a", NOW - SECOND, NOW as u64, "secret"), row("a", NOW - SECOND, NOW as u64 + 1, "public")];
    world.store(0, &late);
    for row in &late {
        world.send_live(0, row).await;
    }
    client.read_exactly(&world, 1).await;
    assert_eq!(client.lines, ["public"]);
}

#[tokio::test]
async fn lines_of_a_time_without_a_quorum_follow_when_it_is_back() {
    let world = World::new(&[]).await;
    world.store(2, &numbered(NOW - SECOND, 3, 0));
    let mut client = Client::open(&world, "cursor=new&limit=1").await;
    client.read(1).await;
    let live = row("a", NOW, NOW as u64, "live");
    world.send_live(0, &live).await;
    client.read(2).await;
    world.kill(0);
    world.kill(1);
    let late = row("a", NOW - 1_800 * SECOND, NOW as u64 + 1, "late");
    world.store(0, &[live, late, row("a", NOW, NOW as u64 + 2, "noise")]);
    world.revive(0);
    client.read_exactly(&world, 3).await;
    assert_eq!(client.lines, ["2", "live", "late"]);
}

#[tokio::test]
async fn another_querier_resumes_at_the_cursor_wherever_the_rows_are() {
    let mut first = Client::open(&World::new(&[]).await, "cursor=new").await;
    first.read(0).await;
    let locations = [
        vec![Location::Folded],
        vec![Location::Flushed(0), Location::Flushed(1)],
        vec![Location::Flushed(1), Location::Memory(2)],
    ];
    // The first ten precede the tail.
    let rows = numbered(NOW - 10, 1_500, 0).into_iter().enumerate();
    let rows: Vec<_> = rows.map(|(i, row)| (row, locations[i / 500].clone())).collect();
    let world = World::new(&rows).await;
    let mut second = Client::open(&world, &format!("limit=1&cursor={}", first.cursor)).await;
    second.read_exactly(&world, 1_490).await;
    assert_eq!(second.lines, numbers(10..1_500));
}

#[tokio::test]
async fn lines_of_long_ago_are_skipped_and_counted_once() {
    let world = World::new(&[]).await;
    let then = NOW - 600 * SECOND;
    let rows = numbered(then, 2_000, 2_500);
    world.store(0, &rows);
    world.store(1, &rows[..50]);
    let mut client = Client::open(&world, &format!("cursor={then}_{then}_0")).await;
    client.read(1).await;
    let skipped = client.skipped;
    assert!(skipped > 1_000 && client.lines.is_empty());
    assert_eq!(world.executor.metrics.tail_skipped.get(), skipped as u64);
    let after_report = client.cursor.clone();
    world.send_live(2, &rows[0]).await;
    client.read_exactly(&world, 2_000).await;
    assert_eq!(client.lines, numbers(skipped..2_000));

    // Lines are not counted again after the report, nor if the client may already have some of them.
    for (cursor, first) in [(after_report, skipped), (format!("{then}_{then}_{then}"), 0)] {
        let mut client = Client::open(&world, &format!("cursor={cursor}")).await;
        client.read_exactly(&world, 2_000 - first).await;
        assert_eq!(client.lines, numbers(first..2_000));
    }
}

#[tokio::test]
async fn the_stage_that_a_frontend_of_1_3_appends_changes_no_tail() {
    let world = World::new(&[]).await;
    let params = "query={app=%22a%22}|search%22%C3%A9:1%22%0A|fields%20_=%22%22&cursor=new";
    let socket = connect(&serve(&world).await, params).await.unwrap();
    let mut client = Client { socket, lines: Vec::new(), skipped: 0, cursor: String::new() };
    client.read(0).await;
    for (time, line) in (NOW + SECOND..).zip(["è=1", "é=1"]) {
        world.send_live(2, &row("a", time, time as u64, line)).await;
    }
    client.read(1).await;
    assert_eq!(client.lines, ["é=1"]);
}
