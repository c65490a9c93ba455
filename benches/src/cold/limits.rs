//! The limits of a bucket on a bad day: a rate of requests, and a link that all responses share.

use std::{num::NonZeroU32, time::Duration};

use clap::Args;
use tokio::{sync::Mutex, time::Instant};

/// A rate limit lets the unused requests of this time pass at once.
const BURST: Duration = Duration::from_secs(1);
/// The link makes up for timers that are this late.
const LINK_SLACK: Duration = Duration::from_millis(10);

#[derive(Args, Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Limits {
    /// Ask each query once more of a bucket that refuses reads beyond this rate.
    #[arg(long)]
    pub(super) requests_per_second: Option<NonZeroU32>,
    /// Ask each query once more over a link of this speed.
    #[arg(long)]
    pub(super) megabits_per_second: Option<NonZeroU32>,
}

/// The times up to which the rate and the link are used up.
pub(super) struct Usage {
    requests: Mutex<Instant>,
    link: Mutex<Instant>,
}

impl Limits {
    /// The time that the limits alone need for this much.
    pub(super) fn time_for(self, requests: u64, bytes: u64) -> Duration {
        let seconds = |amount: f64, rate: Option<NonZeroU32>| rate.map_or(0.0, |rate| amount / f64::from(rate.get()));
        let of_link = seconds(bytes as f64 * 8e-6, self.megabits_per_second);
        Duration::from_secs_f64(of_link.max(seconds(requests as f64, self.requests_per_second)))
    }
}

impl Usage {
    pub(super) fn new() -> Self {
        Self { requests: Mutex::new(Instant::now()), link: Mutex::new(Instant::now()) }
    }

    /// Counts a request, unless it exceeds the rate.
    pub(super) async fn accepts(&self, limits: Limits) -> bool {
        let mut used_until = self.requests.lock().await;
        let now = Instant::now();
        let next = now.max(*used_until) + limits.time_for(1, 0);
        let is_accepted = next <= now + BURST;
        if is_accepted {
            *used_until = next;
        }
        is_accepted
    }

    /// Waits until `bytes` have crossed the link.
    pub(super) async fn transfer(&self, limits: Limits, bytes: usize) {
        let mut used_until = self.link.lock().await;
        *used_until = (Instant::now() - LINK_SLACK).max(*used_until) + limits.time_for(0, bytes as u64);
        tokio::time::sleep_until(*used_until).await;
    }
}
