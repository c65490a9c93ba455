//! Uploads of the journal through the router.

use std::{assert_matches, convert::Infallible, time::Duration};

use axum::{body::Body, http::Request};
use futures::{StreamExt, stream};
use skald_runtime::Clock;
use tower::ServiceExt;

use super::{NOW, World, fakes::Behaviour, limits, push_to, stored_rows};

const PATH: &str = "/insert/journald/upload";

fn entry(number: usize, nanos: i64) -> String {
    format!(
        "__CURSOR=s=1;i={number:x};b=2\n__REALTIME_TIMESTAMP={}\nPRIORITY=3\n_HOSTNAME=web\n_COMM=sshd\nMESSAGE=no\n\n",
        nanos / 1000
    )
}

#[tokio::test]
async fn rejected_entries_do_not_fail_an_upload() {
    let (distributor, stored) = World { limits: limits(""), ..World::default() }.distributor();
    let body = [entry(1, NOW / 2), "MESSAGE=no time\n\n".to_owned(), entry(2, NOW)].concat();
    assert_eq!(push_to(&distributor, PATH, body).await.0, 202);
    assert_eq!(push_to(&distributor, PATH, "{}".to_owned()).await.0, 400);
    let row = "{app_name=sshd, hostname=web, job=journal} no PRIORITY=3 _COMM=sshd seqnum=2 severity=error";
    assert_eq!(stored_rows(&distributor, &stored).await, [row]);
}

#[tokio::test]
async fn a_backlog_beyond_the_limits_is_slowed_down() {
    let limits = limits("ingestion_rate_strategy: local, ingestion_rate_mb: 1, ingestion_burst_size_mb: 0.05");
    let (distributor, stored) = World { limits, clock: Some(Clock::system()), ..World::default() }.distributor();
    let now = Clock::system().now_ns();
    assert_eq!(push_to(&distributor, PATH, (0..4000).map(|number| entry(number, now)).collect()).await.0, 202);
    assert_eq!(stored_rows(&distributor, &stored).await.len(), 4000);
}

#[tokio::test(start_paused = true)]
async fn an_upload_that_is_not_durable_fails() {
    let (distributor, _) = World { ingesters: Behaviour::Fail, ..World::default() }.distributor();
    assert_eq!(push_to(&distributor, PATH, entry(1, NOW)).await.0, 503);
}

#[tokio::test(start_paused = true)]
async fn an_upload_at_the_stream_limit_stores_the_other_streams_and_fails() {
    let (distributor, stored) = World { ingesters: Behaviour::RejectOnly("new"), ..World::default() }.distributor();
    // The pause ends the first batch.
    let parts = [(0, entry(1, NOW).replace("sshd", "new")), (1500, entry(2, NOW))];
    let body = stream::iter(parts).then(async |(pause_ms, text)| {
        tokio::time::sleep(Duration::from_millis(pause_ms)).await;
        Ok::<_, Infallible>(text)
    });
    let request = Request::post(PATH).header("x-scope-orgid", "t").body(Body::from_stream(body)).unwrap();
    assert_eq!(distributor.router().oneshot(request).await.unwrap().status(), 503);
    let rows = stored_rows(&distributor, &stored).await;
    assert_matches!(&rows[..], [row] if row.contains("seqnum=2"));
}

#[tokio::test(start_paused = true)]
async fn a_failed_ingester_does_not_count_as_a_rejection() {
    let each_ingester = Some([Behaviour::Reject, Behaviour::Fail, Behaviour::Store]);
    let (distributor, _) = World { each_ingester, ..World::default() }.distributor();
    assert_eq!(push_to(&distributor, PATH, entry(1, NOW)).await.0, 503);
}

/// Uploads an entry with `fields`, which commas separate. Returns its row.
async fn row_of(fields: &str) -> String {
    let (distributor, stored) = World::default().distributor();
    let body = format!("__REALTIME_TIMESTAMP={}\n{}\n\n", NOW / 1000, fields.replace(',', "\n"));
    assert_eq!(push_to(&distributor, PATH, body).await.0, 202);
    stored_rows(&distributor, &stored).await.concat()
}

#[tokio::test]
async fn the_text_has_the_level_unless_the_program_chose_the_priority() {
    for (fields, severity, level) in [
        ("PRIORITY=6,_TRANSPORT=stdout,MESSAGE=ERROR x", "info", "error"),
        ("PRIORITY=6,_TRANSPORT=stdout,MESSAGE=x", "info", "info"),
        ("PRIORITY=3,_TRANSPORT=stdout,MESSAGE=no info", "error", "error"),
        ("PRIORITY=6,_TRANSPORT=syslog,MESSAGE=no error", "info", "info"),
        ("PRIORITY=3,_TRANSPORT=journal,CONTAINER_ID=1f,MESSAGE=level=debug", "error", "debug"),
        ("PRIORITY=6,CONTAINER_ID=1f,LEVEL=warn,MESSAGE=no error", "info", "warn"),
    ] {
        let row = row_of(fields).await;
        assert!(
            row.contains(&format!("severity={severity}")) && row.contains(&format!("detected_level={level}")),
            "{row}"
        );
    }
}

#[tokio::test]
async fn only_the_urls_of_the_uploader_are_masked() {
    const URL: &str = "https://agent:s3cret@skald:3100/insert/journald";
    for (program, secrets) in [("systemd-journal-upload", 0), ("shop", 2)] {
        let row =
            row_of(&format!("SYSLOG_IDENTIFIER={program},_CMDLINE=x -u {URL},MESSAGE=Upload to {URL} failed")).await;
        assert_eq!((row.matches("s3cret").count(), row.matches("@skald:3100").count()), (secrets, 2), "{row}");
    }
}
