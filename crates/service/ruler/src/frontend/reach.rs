//! Finds out whether this ruler can reach the frontends at all. One that cannot gives its groups up, and then has no
//! queries by which to notice a recovery.

use std::time::Duration;

use parking_lot::Mutex;
use reqwest::{Client, StatusCode};
use tokio::{
    sync::Notify,
    time::{Instant, sleep},
};

/// Timeout of a probe.
const PROBE_TIMEOUT: Duration = Duration::from_secs(5);

/// Pause after each probe.
const PROBE_PAUSE: Duration = Duration::from_secs(1);

/// The state of the way to the frontends.
#[derive(Default)]
pub(super) struct Reachability {
    doubted: Notify,
    lost_at: Mutex<Option<Instant>>,
}

impl Reachability {
    /// Asks for a probe, because a query has failed.
    pub(super) fn doubt(&self) {
        self.doubted.notify_one();
    }

    /// Time for which all probes have failed. `None` if the last one passed.
    pub(super) fn lost_for(&self) -> Option<Duration> {
        self.lost_at.lock().map(|at| at.elapsed())
    }

    /// Probes `url` after each doubt, until a frontend answers. Runs until it is dropped.
    pub(super) async fn run(&self, client: &Client, url: &str) {
        loop {
            self.doubted.notified().await;
            while !answers(client, url).await {
                self.lost_at.lock().get_or_insert_with(Instant::now);
                sleep(PROBE_PAUSE).await;
            }
            *self.lost_at.lock() = None;
            sleep(PROBE_PAUSE).await;
        }
    }
}

/// Any status will do, except those with which a proxy reports that it has no frontend.
async fn answers(client: &Client, url: &str) -> bool {
    const OF_PROXIES: [StatusCode; 3] =
        [StatusCode::BAD_GATEWAY, StatusCode::SERVICE_UNAVAILABLE, StatusCode::GATEWAY_TIMEOUT];
    let response = client.get(url).timeout(PROBE_TIMEOUT).send().await;
    response.is_ok_and(|response| !OF_PROXIES.contains(&response.status()))
}
