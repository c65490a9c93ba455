//! Timeout for clients that stall while sending a request.

use std::{
    future::Future,
    pin::Pin,
    task::{Context, Poll},
    time::Duration,
};

use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

/// A client must send this many bytes within each timeout. Even the slowest useful link delivers more.
const PROGRESS_BYTES: usize = 1024;
const SPAN: Duration = Duration::from_secs(30);

/// The timeout once the port is closing. An active client sends something within seconds, and a stalled one must not
/// keep the process from flushing before it is killed.
const LAST_SPAN: Duration = Duration::from_secs(2);

/// The stall timeout of one incoming request.
pub(crate) struct Patience {
    closing: CancellationToken,
    /// Bytes received since the last reset.
    bytes: usize,
    end: Option<Pin<Box<dyn Future<Output = ()> + Send>>>,
}

impl Patience {
    /// Creates the timeout for a new request. It shortens when `closing` is cancelled.
    pub(crate) fn new(closing: CancellationToken) -> Self {
        Self { closing, bytes: 0, end: None }
    }

    /// Records that `bytes` were received.
    pub(crate) fn progress(&mut self, bytes: usize) {
        self.bytes = self.bytes.saturating_add(bytes);
        if self.bytes >= PROGRESS_BYTES {
            self.renew();
        }
    }

    /// Restarts the timeout.
    pub(crate) fn renew(&mut self) {
        self.bytes = 0;
        self.end = None;
    }

    /// Completes when the client has stalled. Poll it while more input is expected. The timer starts at the first poll
    /// after a reset, so time spent before that does not count against the client.
    pub(crate) fn poll_end(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        self.end.get_or_insert_with(|| Box::pin(end(self.closing.clone()))).as_mut().poll(cx)
    }
}

async fn end(closing: CancellationToken) {
    if closing.run_until_cancelled(sleep(SPAN)).await.is_none() {
        sleep(LAST_SPAN).await;
    }
}

#[cfg(test)]
mod tests {
    use std::future::poll_fn;

    use tokio::time::Instant;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn only_progress_buys_time() {
        let closing = CancellationToken::new();
        // (bytes received every ten seconds, seconds until the timeout or `None` for never)
        for (bytes, expect) in [(0, Some(30)), (100, Some(30)), (600, None), (100_000, None)] {
            let (begin, mut patience) = (Instant::now(), Patience::new(closing.clone()));
            let arriving = async {
                for _ in 0..100 {
                    let pause = tokio::time::timeout(Duration::from_secs(10), poll_fn(|cx| patience.poll_end(cx)));
                    if pause.await.is_ok() {
                        return Some(begin.elapsed().as_secs());
                    }
                    patience.progress(bytes);
                }
                None
            };
            assert_eq!(arriving.await, expect, "{bytes}");
        }
        // The port closes while a request is arriving.
        let (begin, mut patience) = (Instant::now(), Patience::new(closing.clone()));
        let close = async {
            sleep(Duration::from_secs(10)).await;
            closing.cancel();
        };
        tokio::join!(poll_fn(|cx| patience.poll_end(cx)), close);
        assert_eq!(begin.elapsed().as_secs(), 12);
        // A request that starts after that gets only the short timeout.
        let (begin, mut patience) = (Instant::now(), Patience::new(closing));
        poll_fn(|cx| patience.poll_end(cx)).await;
        assert_eq!(begin.elapsed().as_secs(), 2);
    }
}
