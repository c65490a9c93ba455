//! The end of a push by a signal: the lines that were read are sent first, within a bounded time.
#![allow(unsafe_code, reason = "sets and raises signals through the C library")]

use std::{io, pin::pin, task::Poll, time::Duration};

use anyhow::{Context, anyhow};
use libc::c_int;
use skald_files::Stop;
use tokio::{
    signal::unix::{Signal, SignalKind, signal},
    time::{Instant, timeout},
};

use crate::error;

/// Time to send the remaining lines. Docker kills a process ten seconds after its signal.
const SENDING_MAX: Duration = Duration::from_secs(8);

/// Signals this close together count as one. `timeout` signals both its child and its process group, for example.
const REPEAT_MIN: Duration = Duration::from_millis(200);

/// Runs `push`. At a signal, it requests `stop`, lets `push` finish, and ends the process by that signal.
///
/// # Errors
/// If `push` fails, or signals cannot be handled.
pub(super) async fn run(push: impl Future<Output = anyhow::Result<()>>, stop: &Stop) -> anyhow::Result<()> {
    let mut signals = Signals::listen().context("cannot install the signal handlers")?;
    let mut push = pin!(push);
    let number = tokio::select! {
        biased;
        number = signals.next() => number,
        outcome = &mut push => return outcome,
    };
    stop.request();
    if let Err(failure) = finish(push, signals.repeated()).await {
        // The signal gives the exit status.
        let _ = error::report(&failure);
    }
    end_by(number)
}

/// Waits for `push`, but not beyond `second_signal` or [`SENDING_MAX`].
async fn finish(
    push: impl Future<Output = anyhow::Result<()>>,
    second_signal: impl Future<Output = ()>,
) -> anyhow::Result<()> {
    let unsent = |when: &str| anyhow!("stopped {when}: some lines that were read may not be stored");
    tokio::select! {
        outcome = timeout(SENDING_MAX, push) => {
            outcome.map_err(|_| unsent(&format!("{} s after the signal", SENDING_MAX.as_secs())))?
        }
        () = second_signal => Err(unsent("by a second signal")),
    }
}

/// The signals that end a push, with their numbers.
struct Signals(Vec<(c_int, Signal)>);

impl Signals {
    /// Leaves out the signals that the caller ignores, as `nohup` and the background jobs of a script do.
    fn listen() -> io::Result<Self> {
        let numbers = [libc::SIGINT, libc::SIGTERM, libc::SIGHUP].into_iter().filter(|number| !is_ignored(*number));
        let signals = numbers.map(|number| Ok((number, signal(SignalKind::from_raw(number))?)));
        signals.collect::<io::Result<_>>().map(Self)
    }

    async fn next(&mut self) -> c_int {
        std::future::poll_fn(|context| {
            let received =
                self.0.iter_mut().find_map(|(number, signal)| signal.poll_recv(context).is_ready().then_some(*number));
            received.map_or(Poll::Pending, Poll::Ready)
        })
        .await
    }

    /// Waits for a signal that is not part of the one just received.
    async fn repeated(&mut self) {
        let first = Instant::now();
        self.next().await;
        while first.elapsed() < REPEAT_MIN {
            self.next().await;
        }
    }
}

fn is_ignored(number: c_int) -> bool {
    // SAFETY: zeros are a valid `sigaction`, and without a new action the call only writes the current one to it.
    unsafe {
        let mut action: libc::sigaction = std::mem::zeroed();
        libc::sigaction(number, std::ptr::null(), &raw mut action) == 0 && action.sa_sigaction == libc::SIG_IGN
    }
}

/// Ends the process by a signal. A shell leaves its loop or script only then, and not for an exit status.
fn end_by(number: c_int) -> ! {
    // SAFETY: neither call takes a pointer, and the default action runs no code of this process.
    unsafe {
        libc::signal(number, libc::SIG_DFL);
        libc::raise(number);
    }
    // The first process of a container has no default actions.
    std::process::exit(128 + number)
}

#[cfg(test)]
mod tests {
    use std::future::{pending, ready};

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_push_ends_without_a_server() {
        let start = Instant::now();
        let error = finish(pending(), ready(())).await.unwrap_err();
        assert!(error.to_string().starts_with("stopped by a second signal"), "{error}");
        let error = finish(pending(), pending()).await.unwrap_err();
        assert_eq!(error.to_string(), "stopped 8 s after the signal: some lines that were read may not be stored");
        assert_eq!(start.elapsed().as_secs(), 8);
    }
}
