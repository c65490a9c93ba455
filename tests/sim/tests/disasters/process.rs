//! A simulated process: a runtime of its own with a paused clock. Dropping it ends all its tasks at once, like SIGKILL.

use std::{future::pending, sync::LazyLock, thread, time::Duration};

use anyhow::Result;
use skald_runtime::InlineBlocking;
use tokio::{
    runtime::{Builder, Handle, Runtime},
    sync::watch,
    time::{Instant, advance, sleep_until},
};

/// The processes take turns, each for this much virtual time. It is also the latency of the network.
pub(crate) const TICK: Duration = Duration::from_millis(10);

/// Real time between two beats of [`METRONOME`].
const BEAT: Duration = Duration::from_millis(100);

/// A paused clock stands still while a thread works, and so for ever if that thread waits for a timer or for another
/// process. After two beats, the clock is moved by hand.
static METRONOME: LazyLock<watch::Receiver<()>> = LazyLock::new(|| {
    let (sender, receiver) = watch::channel(());
    thread::spawn(move || {
        while sender.send(()).is_ok() {
            thread::park_timeout(BEAT);
        }
    });
    receiver
});

/// Where a process does its blocking work.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Blocking {
    Inline,
    /// For work that waits for the process's own tasks.
    OnThreads,
}

pub(crate) struct Process {
    runtime: Runtime,
    blocking: Blocking,
    /// The time that has passed while it hung.
    missed: Duration,
}

impl Process {
    pub(crate) fn new(blocking: Blocking, has_sockets: bool) -> Result<Self> {
        let mut builder = Builder::new_current_thread();
        if has_sockets {
            builder.enable_io();
        }
        let runtime = builder.enable_time().start_paused(true).build()?;
        Ok(Self { runtime, blocking, missed: Duration::ZERO })
    }

    pub(crate) fn handle(&self) -> &Handle {
        self.runtime.handle()
    }

    /// Lets one [`TICK`] pass without running the process.
    pub(crate) fn hang(&mut self) {
        self.missed += TICK;
    }

    /// Runs the process for one [`TICK`].
    pub(crate) fn step(&mut self) {
        let _inline = (self.blocking == Blocking::Inline).then(InlineBlocking::enter);
        let missed = std::mem::take(&mut self.missed);
        self.runtime.block_on(async {
            if !missed.is_zero() {
                advance(missed).await;
            }
            let end = Instant::now() + TICK;
            tokio::select! {
                biased;
                () = sleep_until(end) => {}
                () = two_beats(), if self.blocking == Blocking::OnThreads => advance(end - Instant::now()).await,
            }
        });
    }
}

async fn two_beats() {
    let mut beats = METRONOME.clone();
    beats.mark_unchanged();
    for _ in 0..2 {
        beats.changed().await.expect("the metronome never stops");
    }
}

/// Keeps `value` until the calling process dies.
pub(crate) fn keep(value: impl Send + 'static) {
    tokio::spawn(async move {
        let _kept = value;
        pending::<()>().await;
    });
}
