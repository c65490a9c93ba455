//! Writes on every service: one request, a second beside it when it hangs, and further tries where they are safe.
//!
//! The `object_store` crate repeats a write by itself after a 5xx, and a repeated create that meets its own first try
//! looks like a lost race. Here a key counts as taken only if a single request was sent; otherwise the outcome is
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

/// A write that neither sends nor hears anything for so long gets a second one beside it. More than for reads, because
/// the store syncs its disks before it answers.
const SILENCE_MAX: Duration = Duration::from_secs(3);

/// The wait before the second try; doubled for each further one, and varied so that many writers that failed together
/// do not come back together.
const BACKOFF: Duration = Duration::from_millis(100);

/// The part of an error answer that is kept for the message.
pub(crate) const ERROR_TEXT_BYTES_MAX: usize = 512;

/// The effect of a write on an object that stands there.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Mode {
    /// Leaves it, and fails.
    Create,
    /// Takes its place, or deletes it: a second request changes nothing.
    Replace,
}

impl Mode {
    /// Tries of one write. The flusher above a create waits and comes again, so there this only bridges a moment.
    fn tries_max(self) -> u32 {
        match self {
            Mode::Create => 4,
            Mode::Replace => 7,
        }
    }
}

/// Sends `body` with requests that `request` makes and signs; `judge` says what an answer without success means.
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

/// Deletes an object with requests that `request` makes; a missing one is no error.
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

/// A service's reading of key, status and text of an answer.
type Meaning = fn(&str, StatusCode, &str) -> BlobError;

/// The error that `answer` stands for, by its status and the beginning of its text.
pub(crate) async fn refusal(key: &str, answer: Response, meaning: Meaning) -> BlobError {
    let status = answer.status();
    let text = answer.text().await.unwrap_or_default();
    meaning(key, status, &text[..text.floor_char_boundary(ERROR_TEXT_BYTES_MAX)])
}

/// Tries again while nothing has come of it, or doing it twice does no harm.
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
            // A proxy that refused the first try may have passed it on all the same.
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

/// One request, and after `silence` the same once more. The first goes on, since the store may only be slow.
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
        // "Nothing happened" needs the word of both.
        Err(_) if matches!(earlier, BlobError::Ambiguous { .. }) => Err(earlier),
        later => later,
    }
}

fn perhaps_ours(key: String) -> BlobError {
    BlobError::Ambiguous { key, reason: "found on a repeated try".to_owned() }
}
