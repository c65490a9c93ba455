//! Credentials that outlast a failed renewal.
//!
//! The `object_store` crate renews temporary credentials some minutes before they expire, and fails every request while
//! that renewal fails. It does not tell when they expire, so the bounds here follow from when it renews.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use object_store::CredentialProvider;
use parking_lot::Mutex;
use tokio::time::{Instant, timeout};

use crate::transport::chain_text;

/// Time before their expiry at which credentials are renewed: the shorter for Google, the longer for the others.
const EARLY_MIN: Duration = Duration::from_mins(4);
const EARLY_MAX: Duration = Duration::from_mins(5);

/// Time that a request waits for a renewal while the old credentials are known to hold.
const RENEWAL_TIMEOUT: Duration = Duration::from_secs(1);

/// Time between renewals after one has failed. Requests use the old credentials meanwhile.
const RETRY_INTERVAL: Duration = Duration::from_secs(5);

type Provider<T> = Arc<dyn CredentialProvider<Credential = T>>;

/// Wraps `provider`, so that its last credentials stay in use for as long as they may hold.
pub(crate) fn keeping_old<T: Send + Sync + 'static>(provider: Provider<T>) -> Provider<T> {
    Arc::new(KeepingOld { provider, last: Mutex::new(None) })
}

struct KeepingOld<T> {
    provider: Provider<T>,
    last: Mutex<Option<Last<T>>>,
}

/// The credentials that the provider has returned last.
struct Last<T> {
    credential: Arc<T>,
    returned_at: Instant,
    outage: Option<Outage>,
}

/// A series of failed renewals.
struct Outage {
    since: Instant,
    retry_at: Instant,
}

/// The way in which a request gets its credentials.
enum Plan<T> {
    /// It waits for the provider, because the old credentials may have expired.
    Wait,
    /// It gives the provider [`RENEWAL_TIMEOUT`], and else takes these.
    Try(Arc<T>),
    /// It takes these, because a renewal has just failed.
    Keep(Arc<T>),
}

impl<T> KeepingOld<T> {
    fn plan(&self) -> Plan<T> {
        let now = Instant::now();
        let mut last = self.last.lock();
        let Some(last) = last.as_mut().filter(|last| now < last.returned_at + EARLY_MIN) else { return Plan::Wait };
        match &mut last.outage {
            Some(outage) if now < outage.retry_at => return Plan::Keep(Arc::clone(&last.credential)),
            // Only this request tries.
            Some(outage) => outage.retry_at = now + RETRY_INTERVAL,
            None => {}
        }
        Plan::Try(Arc::clone(&last.credential))
    }

    /// Records a failed renewal. Returns the old credentials, unless they have certainly expired.
    fn failed(&self, cause: &str) -> Option<Arc<T>> {
        let now = Instant::now();
        let mut last = self.last.lock();
        let last = last.as_mut()?;
        if last.outage.is_none() {
            tracing::warn!(
                cause,
                "cannot renew the object store's credentials; retrying, and using the old ones until they expire"
            );
        }
        let since = last.outage.as_ref().map_or(now, |outage| outage.since);
        last.outage = Some(Outage { since, retry_at: now + RETRY_INTERVAL });
        (now < since + EARLY_MAX).then(|| Arc::clone(&last.credential))
    }
}

#[async_trait]
impl<T: Send + Sync> CredentialProvider for KeepingOld<T> {
    type Credential = T;

    async fn get_credential(&self) -> object_store::Result<Arc<T>> {
        let outcome = match self.plan() {
            Plan::Keep(old) => return Ok(old),
            Plan::Wait => self.provider.get_credential().await,
            Plan::Try(old) => match timeout(RENEWAL_TIMEOUT, self.provider.get_credential()).await {
                Ok(outcome) => outcome,
                Err(_) => return Ok(self.failed("no answer in time").unwrap_or(old)),
            },
        };
        match outcome {
            Ok(credential) => {
                let last = Last { credential: Arc::clone(&credential), returned_at: Instant::now(), outage: None };
                *self.last.lock() = Some(last);
                Ok(credential)
            }
            Err(error) => self.failed(&chain_text(&error)).ok_or(error),
        }
    }
}

/// Omits the credentials.
impl<T> fmt::Debug for KeepingOld<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("KeepingOld").finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::{advance, sleep};

    use super::*;

    /// A provider that answers after some seconds, with credentials or a failure.
    #[derive(Debug, Default)]
    struct Scripted(Mutex<(u64, Option<&'static str>)>);

    #[async_trait]
    impl CredentialProvider for Scripted {
        type Credential = &'static str;

        async fn get_credential(&self) -> object_store::Result<Arc<&'static str>> {
            let (seconds, answer) = *self.0.lock();
            sleep(Duration::from_secs(seconds)).await;
            answer.map(Arc::new).ok_or(object_store::Error::Generic { store: "S3", source: "STS is down".into() })
        }
    }

    #[tokio::test(start_paused = true)]
    async fn old_credentials_serve_until_they_expire() {
        let (down, hangs) = ((0, None), (15, None));
        let script = Arc::new(Scripted::default());
        let provider = keeping_old::<&str>(script.clone());
        // (seconds since the last step, the provider's delay and answer, the result, its seconds)
        let steps = [
            (0, down, None, 0),
            (0, (3, Some("a")), Some("a"), 3),
            // An outage, in which one request in five seconds asks the provider.
            (10, down, Some("a"), 0),
            (1, hangs, Some("a"), 0),
            (5, hangs, Some("a"), 1),
            (1, hangs, Some("a"), 0),
            (5, (0, Some("b")), Some("b"), 0),
            // An outage that outlasts the credentials.
            (1, down, Some("b"), 0),
            (290, down, Some("b"), 0),
            (10, down, None, 0),
            (0, (3, Some("c")), Some("c"), 3),
            // After a time without requests, their age is unknown.
            (3400, (3, Some("d")), Some("d"), 3),
            (3400, down, Some("d"), 0),
            (300, down, None, 0),
        ];
        for (step, (pause, answer, expect, seconds)) in steps.into_iter().enumerate() {
            advance(Duration::from_secs(pause)).await;
            *script.0.lock() = answer;
            let start = Instant::now();
            let got = provider.get_credential().await.ok().map(|credential| *credential);
            assert_eq!((got, start.elapsed().as_secs()), (expect, seconds), "step {step}");
        }
    }
}
