//! One push request with its retries, for `push` and `copy`.

use std::time::Duration;

use anyhow::{Context, anyhow};
use bytes::Bytes;
use prost::Message;
use reqwest::{Response, StatusCode, header::RETRY_AFTER};
use skald_http_formats::{EXPIRED_LINES, logproto::PushRequest};

use crate::{
    client::{self, Client},
    retry,
};

/// Target size of a request. It makes the overhead per line small, and is a fraction of the one second's worth of lines
/// that rate limits allow as a burst.
pub(crate) const BATCH_BYTES: usize = 1_000_000;
/// Approximate overhead of an entry, so that many empty lines also fill a batch.
pub(crate) const ENTRY_BYTES: usize = 16;

/// Attempts per request. With the backoff they take about two minutes, which is longer than a server's restart.
pub(crate) const TRIES_MAX: u32 = 10;

/// Loki's default answer while a tenant's ingestion is blocked. It looks like a success, so that agents do not retry.
const BLOCKED: u16 = 260;

/// The end of a request.
pub(crate) enum Outcome {
    Stored,
    /// Some or all lines were rejected, and the others stored.
    Rejected(anyhow::Error),
    /// The last try failed too.
    GivenUp(anyhow::Error, u32),
}

pub(crate) fn timestamp(nanos: i64) -> prost_types::Timestamp {
    prost_types::Timestamp { seconds: nanos.div_euclid(1_000_000_000), nanos: nanos.rem_euclid(1_000_000_000) as i32 }
}

/// Returns the body of `request`.
pub(crate) fn encode(request: &PushRequest) -> anyhow::Result<Bytes> {
    let compressed = snap::raw::Encoder::new().compress_vec(&request.encode_to_vec());
    compressed.map(Bytes::from).context("cannot compress a request")
}

/// Sends `body`, up to `limited_tries_max` times while the server answers 429, and reports each retry to `print`.
/// Also returns the number of stored lines that are already past their retention period.
///
/// # Errors
/// If a retry cannot fix the failure, such as a refused login or certificate.
pub(crate) async fn send(
    client: &Client,
    body: Bytes,
    limited_tries_max: u32,
    print: impl Fn(&str),
) -> anyhow::Result<(Outcome, u64)> {
    let (mut tries, mut backoff) = (0, retry::backoff());
    loop {
        let (error, retry_after, tries_max) = match client.push(body.clone()).await {
            Ok(response) => {
                let (status, retry_after) = (response.status(), retry_after(&response));
                let expired_lines = number(&response, EXPIRED_LINES).unwrap_or(0);
                match client::error_for_status(response).await {
                    Ok(_) if status == BLOCKED => {
                        return Ok((
                            Outcome::Rejected(anyhow!(
                                "the server blocks this tenant's pushes (see limits_config.block_ingestion_until)"
                            )),
                            0,
                        ));
                    }
                    Ok(_) => return Ok((Outcome::Stored, expired_lines)),
                    Err(error) if matches!(status, StatusCode::BAD_REQUEST | StatusCode::PAYLOAD_TOO_LARGE) => {
                        return Ok((Outcome::Rejected(error), expired_lines));
                    }
                    Err(error) if status == StatusCode::TOO_MANY_REQUESTS => (error, retry_after, limited_tries_max),
                    Err(error) if status.is_server_error() => (error, retry_after, TRIES_MAX),
                    Err(error) => return Err(error),
                }
            }
            Err(error) if client::is_permanent(&error) => return Err(error),
            Err(error) => (error, None, TRIES_MAX),
        };
        tries += 1;
        if tries >= tries_max {
            return Ok((Outcome::GivenUp(error, tries), 0));
        }
        let delay = retry::next_delay(&mut backoff, retry_after);
        print(&format!("{error:#}; trying again in {:.1} s", delay.as_secs_f64()));
        tokio::time::sleep(delay).await;
    }
}

/// The `Retry-After` header, in seconds. Servers of this API do not use its date form.
fn retry_after(response: &Response) -> Option<Duration> {
    number(response, RETRY_AFTER.as_str()).map(Duration::from_secs)
}

fn number(response: &Response, header: &str) -> Option<u64> {
    response.headers().get(header)?.to_str().ok()?.parse().ok()
}

/// Counts the stored lines that are already past their retention period.
#[derive(Default)]
pub(crate) struct Expired(u64);

impl Expired {
    /// Adds those of a request. Returns a warning for the first ones, since a pipe may never end.
    pub(crate) fn add(&mut self, lines: u64) -> Option<&'static str> {
        let is_first = self.0 == 0 && lines > 0;
        self.0 += lines;
        is_first.then_some(
            "lines are stored, but are already past their retention period: queries hide them, and compaction removes \
             them. Check their timestamps, or raise limits_config.retention_period or the period in retention_stream",
        )
    }

    pub(crate) fn count(&self) -> u64 {
        self.0
    }
}
