//! Writes to all cloud backends, with hedging and safe retries.
//!
//! The `object_store` crate retries a write after a 5xx. A retried create that finds its own first attempt then looks
//! like a lost race. Here `AlreadyExists` is returned only if a single request was sent. Otherwise the outcome is
//! [`BlobError::Ambiguous`], and the caller reads the key.

mod body;
#[cfg(test)]
mod tests;

use std::pin::pin;
use std::time::Duration;

use futures::future::select;
use reqwest::header::CONTENT_LENGTH;
use reqwest::{RequestBuilder, Response, StatusCode};

pub(crate) use body::Body;

use crate::BlobError;
use crate::hedge::Pulse;
use crate::remote::chain_text;
use crate::store::check_size;

/// Time without progress after which a write is hedged. It is longer than for reads, because the store syncs its disks
/// before responding.
const SILENCE_MAX: Duration = Duration::from_secs(3);

/// Bounds of the backoff. Jitter spreads out writers that failed together, and makes the mean delays 0.1 to 3.2 s.
const BACKOFF: Duration = Duration::from_millis(100);

/// Maximum length of a response's text in an error.
pub(crate) const ERROR_TEXT_BYTES_MAX: usize = 512;

/// Effect of a write on an existing object.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Mode {
    /// Keeps the object, and fails.
    Create,
    /// Replaces or deletes the object. Such a write is idempotent.
    Replace,
}

impl Mode {
    /// Attempts per write. The flusher retries a create itself, so its attempts only bridge short failures.
    fn tries_max(self) -> u32 {
        match self {
            Mode::Create => 4,
            Mode::Replace => 7,
        }
    }
}

/// Uploads `body`. `request` builds and signs each request, and `to_error` maps an unsuccessful response.
pub(crate) async fn write<R, J>(
    key: &str,
    body: &Body,
    mode: Mode,
    request: impl Fn() -> R,
    judge: impl Fn(Response) -> J,
) -> Result<(), BlobError>
where
    R: Future<Output = Result<RequestBuilder, BlobError>>,
    J: Future<Output = BlobError>,
{
    check_size(key, body.len())?;
    let once = |pulse| async {
        let length = [(CONTENT_LENGTH, body.len().into())].into_iter().collect();
        let request = request().await?.timeout(body.timeout()).headers(length);
        match request.body(body.stream(key, pulse).await?).send().await {
            Ok(answer) if answer.status().is_success() => Ok(()),
            Ok(answer) => Err(judge(answer).await),
            Err(e) => {
                let (key, unsent) = (key.to_owned(), e.is_connect() || e.is_builder());
                let reason = chain_text(&e.without_url());
                Err(if unsent { BlobError::Unavailable { key, reason } } else { BlobError::Ambiguous { key, reason } })
            }
        }
    };
    repeat(mode, || hedged(SILENCE_MAX + body.unseen(), &once)).await
}

/// Deletes an object, ignoring a missing one. `request` builds each request.
pub(crate) async fn delete<R>(key: &str, request: impl Fn() -> R, meaning: Meaning) -> Result<(), BlobError>
where
    R: Future<Output = Result<RequestBuilder, BlobError>>,
{
    let judge = |answer: Response| async move {
        match answer.status() {
            StatusCode::NOT_FOUND => BlobError::NotFound { key: key.to_owned() },
            _ => refusal(key, answer, meaning).await,
        }
    };
    match write(key, &Body::Bytes(bytes::Bytes::new()), Mode::Replace, request, judge).await {
        Err(BlobError::NotFound { .. }) => Ok(()),
        other => other,
    }
}

/// A backend's mapping from key, status and response text to an error.
type Meaning = fn(&str, StatusCode, &str) -> BlobError;

/// The error for `response`, from its status and the start of its text.
pub(crate) async fn refusal(key: &str, answer: Response, meaning: Meaning) -> BlobError {
    let status = answer.status();
    let text = answer.text().await.unwrap_or_default();
    meaning(key, status, &text[..text.floor_char_boundary(ERROR_TEXT_BYTES_MAX)])
}

/// Retries while the failed attempts had no effect, or the write is idempotent.
#[allow(clippy::disallowed_methods, reason = "jitter between processes; no outcome depends on it")]
async fn repeat<F>(mode: Mode, once: impl Fn() -> F) -> Result<(), BlobError>
where
    F: Future<Output = Result<(), BlobError>>,
{
    let mut tries = 0;
    loop {
        tries += 1;
        let error = match once().await {
            Ok(()) => return Ok(()),
            Err(BlobError::Ambiguous { key, reason }) if mode == Mode::Replace => {
                BlobError::Unavailable { key, reason }
            }
            // A proxy may have forwarded the first attempt even though it returned an error.
            Err(BlobError::AlreadyExists { key }) if tries > 1 => perhaps_ours(key),
            Err(error) => error,
        };
        if !error.is_transient() || tries == mode.tries_max() {
            return Err(error);
        }
        let wait = BACKOFF * 2u32.pow(tries - 1);
        tokio::time::sleep(wait.mul_f64(rand::random_range(0.5..1.5))).await;
    }
}

/// Sends a request, and hedges it after `delay` without progress. The first continues, since the store may only be
/// slow.
async fn hedged<F>(silence: Duration, once: impl Fn(Pulse) -> F) -> Result<(), BlobError>
where
    F: Future<Output = Result<(), BlobError>>,
{
    let pulse = Pulse::new();
    let mut first = pin!(once(pulse.clone()));
    tokio::select! {
        biased;
        answer = &mut first => return answer,
        () = pulse.silence(silence) => {}
    }
    let second = pin!(once(Pulse::new()));
    let (earlier, other) = select(first, second).await.factor_first();
    let earlier = match earlier {
        Ok(()) | Err(BlobError::NotFound { .. }) => return earlier,
        Err(BlobError::AlreadyExists { key }) => return Err(perhaps_ours(key)),
        Err(error) => error,
    };
    match other.await {
        Err(BlobError::AlreadyExists { key }) => Err(perhaps_ours(key)),
        // "Nothing happened" holds only if both attempts report it.
        Err(_) if matches!(earlier, BlobError::Ambiguous { .. }) => Err(earlier),
        later => later,
    }
}

fn perhaps_ours(key: String) -> BlobError {
    BlobError::Ambiguous { key, reason: "found on a repeated try".to_owned() }
}
