//! Waits for Skald's ingesters to flush, so that lines which agents pushed to both servers can be compared.
//!
//! With Skald's address, the ring shows how far each ingester has flushed. Without it, only the time can be waited out.

use std::{sync::Arc, time::Duration};

use anyhow::{Context, anyhow, bail, ensure};
use futures::{FutureExt, future::LocalBoxFuture};
use indicatif::HumanDuration;
use parking_lot::Mutex;
use reqwest::Method;
use serde::Deserialize;
use skald_catalog::Catalog;
use skald_import::Ingesters;
use skald_model::Timestamp;
use tokio::time::{Instant, sleep};

use crate::{client::Client, progress::Progress, session::now};

/// Interval between requests for the ring.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

pub(super) struct Flushes {
    /// `None` if no address is given.
    server: Option<Client>,
    catalog: Catalog,
    /// Time within which a running ingester flushes a row.
    flush_time: Duration,
    progress: Arc<Progress>,
    /// Time up to which earlier calls have waited.
    awaited: Mutex<Timestamp>,
}

/// The JSON form of the ingesters' ring page.
#[derive(Deserialize)]
struct Ring {
    shards: Vec<Member>,
    now: String,
}

#[derive(Deserialize)]
struct Member {
    id: String,
    /// Empty until the member has a log. Loki and older versions of Skald lack the field.
    flushed_timestamp: Option<String>,
}

impl Ingesters for Flushes {
    fn wait_for_flush(&self, time: Timestamp) -> LocalBoxFuture<'_, Result<(), String>> {
        self.wait(time).map(|outcome| outcome.map_err(|error| format!("{error:#}"))).boxed_local()
    }
}

impl Flushes {
    pub(super) fn new(server: Option<Client>, catalog: Catalog, flush_time: Duration, progress: Arc<Progress>) -> Self {
        Self { server, catalog, flush_time, progress, awaited: Mutex::new(Timestamp::MIN) }
    }

    async fn wait(&self, time: Timestamp) -> anyhow::Result<()> {
        if time <= *self.awaited.lock() {
            return Ok(());
        }
        let asked_at = Timestamp(now());
        let ring = match &self.server {
            Some(server) => Ring::read(server).await.map(|ring| (server, ring)),
            None => Err(anyhow!("no --addr is given")),
        };
        let awaited = match ring {
            Ok((server, ring)) => self.watch(server, ring).await.map(|()| asked_at)?,
            Err(reason) => {
                if *self.awaited.lock() == Timestamp::MIN {
                    self.progress.note(&format!(
                        "cannot see Skald's ingesters, so lines that reached them late may appear twice: {reason:#}"
                    ));
                }
                self.wait_out(time).await.map(|()| time)?
            }
        };
        *self.awaited.lock() = awaited;
        Ok(())
    }

    /// Polls the ring until every ingester has flushed the rows that it had at the time of `ring`.
    async fn watch(&self, server: &Client, ring: Ring) -> anyhow::Result<()> {
        let time = ring.now.parse().context("cannot parse the time in Skald's response to /ring")?;
        let mut lagging = ring.lagging(time);
        if lagging.is_empty() {
            return Ok(());
        }
        // An address reaches only one ingester. If it reaches none, the flush comes by itself.
        if ring.shards.len() > 1 || server.write(Method::POST, "flush", String::new()).await.is_err() {
            self.announce(self.flush_time);
        }
        let deadline = Instant::now() + self.flush_time;
        while !lagging.is_empty() {
            if Instant::now() >= deadline {
                bail!(
                    "Skald's ingesters have not flushed within {}: {} (see `skaldctl ring` and --no-wait)",
                    HumanDuration(self.flush_time),
                    lagging.join(", ")
                );
            }
            sleep(POLL_INTERVAL).await;
            // The deadline also ends the retries.
            if let Ok(ring) = Ring::read(server).await {
                lagging = ring.lagging(time);
            }
        }
        self.progress.restart_clock();
        Ok(())
    }

    /// Waits until a running ingester must have flushed the rows that it had at `time`.
    async fn wait_out(&self, time: Timestamp) -> anyhow::Result<()> {
        let Ok(left_ns) = u64::try_from(time.later_by(self.flush_time).0 - now()) else { return Ok(()) };
        // A bucket without logs is usually filled before Skald's first start.
        if !self.catalog.writers().await.context("Skald's bucket")?.is_empty() {
            let left = Duration::from_nanos(left_ns);
            self.announce(left);
            sleep(left).await;
            self.progress.restart_clock();
        }
        Ok(())
    }

    fn announce(&self, duration: Duration) {
        let duration = HumanDuration(duration);
        self.progress.note(&format!("waiting up to {duration} for Skald's ingesters to flush (see --no-wait)"));
    }
}

impl Ring {
    async fn read(server: &Client) -> anyhow::Result<Self> {
        let ring: Self = server.get("ring", Vec::new()).await?;
        let is_skald = ring.shards.iter().all(|member| member.flushed_timestamp.is_some());
        ensure!(is_skald, "the ring at --addr reports no flush times, as with Loki or an older version of Skald");
        Ok(ring)
    }

    /// The members that may hold rows from `time` or earlier.
    fn lagging(&self, time: jiff::Timestamp) -> Vec<String> {
        let lags = |member: &&Member| member.flushed().is_some_and(|flushed| flushed <= time);
        self.shards.iter().filter(lags).map(|member| member.id.clone()).collect()
    }
}

impl Member {
    fn flushed(&self) -> Option<jiff::Timestamp> {
        self.flushed_timestamp.as_ref()?.parse().ok()
    }
}

#[cfg(test)]
mod tests;
