//! Uploads of the journal through the router.

use skald_runtime::Clock;

use super::{NOW, World, limits, push_to, stored_rows};
use crate::fakes::Behaviour;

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
