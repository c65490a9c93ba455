//! Responses of Alertmanagers and remote write receivers: success, or a rejection with its reason and retry delay.

use std::{fmt, time::Duration};

use jiff::{Timestamp, fmt::rfc2822};
use reqwest::{Response, StatusCode, header};
use skald_limits::mask_urls;

/// Maximum number of bytes of an error response that are kept for the log.
const TEXT_BYTES_MAX: usize = 1024;

/// Upper bound on `Retry-After`. A server that asks for a longer delay may be mistaken.
const RETRY_AFTER_MAX: Duration = Duration::from_mins(5);

/// The response has no success status.
#[derive(Debug)]
pub(crate) struct Rejection {
    pub(crate) status: StatusCode,
    /// Delay requested by the `Retry-After` header, if any.
    pub(crate) retry_after: Option<Duration>,
    pub(crate) text: String,
}

impl fmt::Display for Rejection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.status, self.text)
    }
}

/// Returns the rejection if `response` is not a success.
pub(crate) async fn check_status(mut response: Response) -> Result<(), Rejection> {
    let status = response.status();
    if status.is_success() {
        return Ok(());
    }
    let header = |name| response.headers().get(name).and_then(|value| value.to_str().ok());
    let retry_after = header(header::RETRY_AFTER).and_then(|value| parse_retry_after(value, Timestamp::now()));
    if let Some(location) = header(header::LOCATION)
        && status.is_redirection()
    {
        let text = format!("it redirects to {}, which must be configured instead", mask_urls(location));
        return Err(Rejection { status, retry_after, text });
    }
    let mut text = Vec::new();
    while text.len() < TEXT_BYTES_MAX
        && let Ok(Some(chunk)) = response.chunk().await
    {
        text.extend_from_slice(&chunk[..chunk.len().min(TEXT_BYTES_MAX - text.len())]);
    }
    Err(Rejection { status, retry_after, text: String::from_utf8_lossy(&text).trim().to_owned() })
}

/// Parses `Retry-After`, which is a number of seconds or a date (RFC 9110, 10.2.3). Some services add a fraction.
fn parse_retry_after(value: &str, now: Timestamp) -> Option<Duration> {
    let delay = match value.trim().parse() {
        Ok(seconds) => Duration::try_from_secs_f64(seconds).ok()?,
        Err(_) => {
            let at = rfc2822::DateTimeParser::new().parse_timestamp(value.trim()).ok()?;
            Duration::try_from(at.duration_since(now)).unwrap_or_default()
        }
    };
    Some(delay.min(RETRY_AFTER_MAX))
}

/// Formats an error with its causes and masks URLs. Errors of HTTP clients say little without their causes, and may
/// quote a URL with a password.
pub(crate) fn error_chain(error: &dyn std::error::Error) -> String {
    let mut text = error.to_string();
    let mut source = error.source();
    while let Some(cause) = source {
        text = format!("{text}: {cause}");
        source = cause.source();
    }
    mask_urls(&text).into_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn retry_after_is_seconds_or_a_date() {
        let now = "2015-10-21T07:28:00Z".parse().unwrap();
        for (value, expect) in [
            ("0", Some(0)),
            (" 120 ", Some(120)),
            ("86400", Some(300)),
            ("Wed, 21 Oct 2015 07:29:00 GMT", Some(60)),
            ("Wed, 21 Oct 2015 07:27:00 GMT", Some(0)),
            ("soon", None),
            ("-1", None),
        ] {
            assert_eq!(parse_retry_after(value, now), expect.map(Duration::from_secs), "{value}");
        }
        assert_eq!(parse_retry_after("1.5", now), Some(Duration::from_millis(1500)));
    }
}
