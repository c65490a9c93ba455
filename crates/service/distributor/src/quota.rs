//! The limits that accept or reject a push as a whole: a blocked tenant, its size, the tenant's rate, and its catch-up rate.
//!
//! `shares` divides a tenant's rates among the distributors. Backlog is not rejected at its rate, but waits in `catch_up`.

mod catch_up;
mod shares;

use std::{collections::HashMap, sync::Arc};

use parking_lot::Mutex;
use skald_ingestion::Deferral;
use skald_limits::{IngestionRateStrategy, RateLimiter};
use skald_model::{TenantId, Timestamp};
use skald_runtime::Clock;

pub use self::shares::Shares;
pub(crate) use self::{
    catch_up::{CatchUp, Ticket},
    shares::{Limit, Lines},
};
use crate::{
    admission::{Admitted, footprint::admitted_bytes_max},
    push::{BLOCKED, Push, PushError, RejectedLines},
};

/// The settings that determine the catch-up rate.
const CATCH_UP_SETTINGS: &str = "limits_config.ingestion_rate_mb and limits_config.catch_up.rate_factor";

/// This distributor's share of each tenant's rates.
pub(crate) struct Quota {
    rates: TenantRates,
    shares: Arc<Shares>,
    clock: Clock,
    catch_up: Arc<CatchUp>,
    healthy_distributors: Arc<dyn Fn() -> usize + Send + Sync>,
}

impl Quota {
    pub(crate) fn new(
        clock: Clock,
        shares: Arc<Shares>,
        catch_up: Arc<CatchUp>,
        healthy_distributors: Arc<dyn Fn() -> usize + Send + Sync>,
    ) -> Self {
        Self { rates: TenantRates::default(), shares, clock, catch_up, healthy_distributors }
    }

    /// Number of distributors that share a tenant's global limits.
    pub(crate) fn distributors(&self) -> usize {
        (self.healthy_distributors)()
    }

    /// Charges fresh lines to the tenant's rate limit, and backlog to its catch-up rate. Returns a ticket for backlog.
    pub(crate) fn charge(&self, push: &Push, admitted: &Admitted) -> Result<Option<Ticket>, PushError> {
        check_blocked(push, admitted)?;
        check_size(push, admitted)?;
        let burst = push.limits.ingestion_burst_bytes();
        // Backlog comes first: dropping its ticket undoes the charge, but tokens for fresh lines cannot be returned.
        let ticket = self.queue_backlog(push, admitted, burst)?;
        let fresh_bytes = admitted.bytes - admitted.backlog().map_or(0, |backlog| backlog.bytes);
        let rate = self.offer(push, Lines::Fresh, fresh_bytes);
        if !self.rates.allow(&push.sender.tenant, rate, burst, &self.clock, fresh_bytes) {
            return Err(over_rate(push, admitted, rate, "limits_config.ingestion_rate_mb"));
        }
        Ok(ticket)
    }

    /// Notes that the tenant offers `bytes`, and returns the bytes per second of such `lines` that this distributor accepts.
    fn offer(&self, push: &Push, lines: Lines, bytes: u64) -> f64 {
        let limits = &push.limits;
        let rate = match lines {
            Lines::Fresh => limits.ingestion_rate_bytes(),
            Lines::Backlog => limits.ingestion_rate_bytes() * limits.catch_up.rate_factor,
        };
        if limits.ingestion_rate_strategy == IngestionRateStrategy::Local {
            return rate;
        }
        let limit = Limit { rate, burst: limits.ingestion_burst_bytes() };
        self.shares.offer(&push.sender.tenant, lines, bytes, limit, self.distributors())
    }

    fn queue_backlog(&self, push: &Push, admitted: &Admitted, burst: f64) -> Result<Option<Ticket>, PushError> {
        let Some(backlog) = admitted.backlog() else { return Ok(None) };
        let rate = self.offer(push, Lines::Backlog, backlog.bytes);
        match self.catch_up.enter(&push.sender.tenant, backlog, rate, burst) {
            Ok(ticket) => Ok(Some(ticket)),
            Err(Deferral::RateTooLow) => Err(over_rate(push, admitted, rate, CATCH_UP_SETTINGS)),
            // Not 429, after which some agents drop the lines.
            Err(Deferral::QueueFull) => {
                let text = format!("too many pushes of old lines are waiting (see {CATCH_UP_SETTINGS}), try again");
                Err(PushError::Busy(text))
            }
        }
    }
}

fn check_blocked(push: &Push, admitted: &Admitted) -> Result<(), PushError> {
    let until = match push.limits.block_ingestion_until.parse::<jiff::Timestamp>() {
        Ok(until) if until.as_nanosecond() > i128::from(push.now.as_nanos()) => until,
        _ => return Ok(()),
    };
    let tenant = &push.sender.tenant;
    let text = format!("ingestion blocked for user '{tenant}' until '{until}' with status code '{BLOCKED}'");
    let lines = admitted.lines + admitted.rejections.lines();
    Err(PushError::Blocked(RejectedLines { partial: false, lines, text }))
}

fn check_size(push: &Push, admitted: &Admitted) -> Result<(), PushError> {
    let (bytes, max) = (admitted.bytes, admitted_bytes_max(&push.limits));
    if bytes <= max {
        return Ok(());
    }
    let text =
        format!("the push has {bytes} bytes of lines and metadata, and the limit is {max}: send smaller batches");
    Err(PushError::TooLarge(text))
}

/// Returns the error for a push that exceeds `rate`.
fn over_rate(push: &Push, admitted: &Admitted, rate: f64, settings: &str) -> PushError {
    let rate = rate as u64;
    let tenant = &push.sender.tenant;
    let Admitted { lines, bytes, .. } = *admitted;
    let text = format!(
        "ingestion rate limit exceeded for user {tenant} (limit: {rate} bytes/sec, see {settings}) while attempting to ingest '{lines}' lines totaling '{bytes}' bytes, reduce log volume or contact your Skald administrator to see if the limit can be increased"
    );
    PushError::Limited(text)
}

/// Token buckets of all tenants.
#[derive(Debug, Default)]
struct TenantRates(Mutex<HashMap<TenantId, RateLimiter>>);

impl TenantRates {
    /// Takes `bytes` from the tenant's token bucket, all or nothing. `rate` (bytes per second) and `burst` (bytes) may
    /// change between calls.
    fn allow(&self, tenant: &TenantId, rate: f64, burst: f64, clock: &Clock, bytes: u64) -> bool {
        let mut tenants = self.0.lock();
        // Not the push's arrival: a large push is overtaken while it is decoded, and would never find the bucket refilled.
        let now = Timestamp(clock.now_ns());
        let limiter = tenants.entry(tenant.clone()).or_insert_with(|| RateLimiter::new(rate, burst, now));
        if limiter.rate() != rate || limiter.burst() != burst {
            limiter.set(rate, burst, now);
        }
        limiter.allow(now, bytes)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: i64 = 1_000_000_000;

    #[test]
    fn a_tenant_is_limited_all_or_nothing_and_recovers() {
        let rates = TenantRates::default();
        let tenant = TenantId::new("a").expect("valid");
        let cases = [(0, 80, true), (0, 30, false), (0, 20, true), (1, 11, false), (1, 10, true)];
        for (second, bytes, expect) in cases {
            assert_eq!(
                rates.allow(&tenant, 10.0, 100.0, &Clock::fixed(second * SECOND), bytes),
                expect,
                "{second} {bytes}"
            );
        }
    }
}
