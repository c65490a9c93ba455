use axum::{Router, extract::Request};
use serde_json::json;
use skald_blob::MemoryStore;
use skald_catalog::SHARD_ZERO;
use skald_model::Writer;
use tokio::net::TcpListener;

use super::*;
use crate::{cli::ServerArgs, notes::Notes};

const BEFORE: &str = "2026-01-01T00:00:00Z";
const NOW: &str = "2026-01-01T00:00:01Z";
const AFTER: &str = "2026-01-01T00:00:01.001Z";

const HOUR: Duration = Duration::from_secs(3600);

/// A ring page whose members have flushed up to these times.
fn ring(flushed: &[&str]) -> String {
    let member = |(number, time)| json!({"id": format!("ingester-{number}"), "flushed_timestamp": time});
    json!({"now": NOW, "shards": flushed.iter().enumerate().map(member).collect::<Vec<_>>()}).to_string()
}

/// Serves `pages` in order and repeats the last. Returns a client and the paths of its requests.
async fn serve(pages: Vec<String>) -> (Client, Arc<Mutex<Vec<String>>>) {
    let paths = Arc::new(Mutex::new(Vec::new()));
    let seen = paths.clone();
    let app = Router::new().fallback(move |request: Request| {
        let number = seen.lock().iter().filter(|path| *path == "/ring").count();
        seen.lock().push(request.uri().path().to_owned());
        std::future::ready(pages[number.min(pages.len() - 1)].clone())
    });
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let addr = Some(format!("http://{}", listener.local_addr().unwrap()));
    tokio::spawn(async move { axum::serve(listener, app).await.unwrap() });
    (Client::new(&ServerArgs { addr, timeout: HOUR, ..ServerArgs::default() }).unwrap(), paths)
}

fn flushes(server: Option<Client>, flush_time: Duration) -> Flushes {
    let catalog = Catalog::new(Arc::new(MemoryStore::new()), SHARD_ZERO);
    Flushes::new(server, catalog, flush_time, Arc::new(Progress::new(Notes { quiet: true }, false)))
}

#[tokio::test]
async fn the_ring_is_polled_until_all_ingesters_have_flushed() {
    let loki = json!({"now": NOW, "shards": [{"id": "loki"}]}).to_string();
    let cases: [(_, &[&str]); 4] = [
        (vec![ring(&[AFTER, ""])], &["/ring"]),
        (vec![ring(&[NOW]), ring(&[AFTER])], &["/ring", "/flush", "/ring"]),
        (vec![ring(&[BEFORE, AFTER]), "unavailable".to_owned(), ring(&[AFTER, AFTER])], &["/ring"; 3]),
        // Loki must not be asked to flush.
        (vec![loki], &["/ring"]),
    ];
    for (pages, expected) in cases {
        let (client, paths) = serve(pages).await;
        let (flushes, time) = (flushes(Some(client), HOUR), Timestamp(now()));
        flushes.wait(time).await.unwrap();
        flushes.wait(time).await.unwrap();
        assert_eq!(*paths.lock(), expected);
    }
}

#[tokio::test]
async fn an_ingester_that_does_not_flush_is_named() {
    let (client, _) = serve(vec![ring(&[AFTER, BEFORE])]).await;
    let error = flushes(Some(client), Duration::ZERO).wait(Timestamp(0)).await.unwrap_err().to_string();
    assert!(error.contains(": ingester-1 (") && error.contains("--no-wait"), "{error}");
}

#[tokio::test(start_paused = true)]
async fn without_an_address_the_flush_time_is_waited_out() {
    // whether the bucket has a log, age of Loki's index in hours, hours to wait
    for (has_log, age, expected) in [(true, 1, 2), (true, 4, 0), (false, 1, 0)] {
        let flushes = flushes(None, 3 * HOUR);
        if has_log {
            flushes.catalog.register_writer(&Writer::new("ingester").unwrap()).await.unwrap();
        }
        let start = Instant::now();
        flushes.wait(Timestamp(now()).earlier_by(age * HOUR)).await.unwrap();
        assert_eq!(start.elapsed().div_duration_f64(HOUR).round() as u32, expected);
    }
}
