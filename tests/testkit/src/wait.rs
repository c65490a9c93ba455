//! Waiting for a condition.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};

/// Only a failing test waits this long.
const TIMEOUT: Duration = Duration::from_secs(120);

/// An attempt is often a query of a whole cluster, so pauses grow to a tenth of the time waited, within these bounds.
const PAUSE_MIN: Duration = Duration::from_millis(20);
const PAUSE_MAX: Duration = Duration::from_millis(200);

/// Polls `condition` until it is true.
///
/// # Errors
/// If `condition` fails, or stays false for two minutes.
pub async fn until(description: &str, mut condition: impl AsyncFnMut() -> Result<bool>) -> Result<()> {
    let wait = Wait::until(description);
    while !condition().await.with_context(|| format!("waiting until {description}"))? {
        wait.pause().await?;
    }
    Ok(())
}

/// The pauses of a polling loop, for futures that must be `Send` and so cannot use [`until`].
pub(crate) struct Wait {
    description: String,
    start: Instant,
}

impl Wait {
    pub(crate) fn until(description: &str) -> Self {
        Self { description: description.to_owned(), start: Instant::now() }
    }

    /// Sleeps until the next attempt, or fails after the deadline.
    pub(crate) async fn pause(&self) -> Result<()> {
        let waited = self.start.elapsed();
        ensure!(waited < TIMEOUT, "waited in vain until {}", self.description);
        tokio::time::sleep((waited / 10).clamp(PAUSE_MIN, PAUSE_MAX)).await;
        Ok(())
    }
}
