//! Waiting for a condition.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};

/// Only a failing test waits this long.
const TIMEOUT: Duration = Duration::from_secs(120);

const POLL_INTERVAL: Duration = Duration::from_millis(20);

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
    deadline: Instant,
}

impl Wait {
    pub(crate) fn until(description: &str) -> Self {
        Self { description: description.to_owned(), deadline: Instant::now() + TIMEOUT }
    }

    /// Sleeps until the next attempt, or fails after the deadline.
    pub(crate) async fn pause(&self) -> Result<()> {
        ensure!(Instant::now() < self.deadline, "waited in vain until {}", self.description);
        tokio::time::sleep(POLL_INTERVAL).await;
        Ok(())
    }
}
