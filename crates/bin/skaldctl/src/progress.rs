//! Progress of an import, a backup or a copy on stderr: a bar on a terminal, otherwise a line now and then.

use std::time::{Duration, Instant};

use indicatif::{HumanDuration, ProgressBar, ProgressStyle};
use parking_lot::Mutex;

use crate::{notes::Notes, table};

/// Interval between progress lines when stderr is not a terminal.
const LINE_INTERVAL: Duration = Duration::from_secs(10);

pub(crate) struct Progress {
    bar: ProgressBar,
    notes: Notes,
    last_line: Mutex<Instant>,
}

impl Progress {
    pub(crate) fn new(notes: Notes, dry_run: bool) -> Self {
        let template = match dry_run {
            true => "{spinner} reading the index of {msg}  {elapsed}",
            false => {
                "{msg} {bar:30} {decimal_bytes} of about {decimal_total_bytes}  {decimal_bytes_per_sec}  {eta} left"
            }
        };
        let bar = if notes.quiet { ProgressBar::hidden() } else { ProgressBar::new(0) };
        bar.set_style(ProgressStyle::with_template(template).expect("a constant template"));
        bar.enable_steady_tick(Duration::from_millis(200));
        Self { bar, notes, last_line: Mutex::new(Instant::now()) }
    }

    /// Starts the bar anew, for a step of `bytes`.
    pub(crate) fn begin(&self, step: &str, bytes: u64) {
        self.bar.reset();
        self.continue_with(step.to_owned(), bytes);
    }

    /// Names the next part of the work, and corrects the total.
    pub(crate) fn continue_with(&self, part: String, remaining_bytes: u64) {
        self.bar.set_message(part);
        self.bar.set_length(self.bar.position().saturating_add(remaining_bytes));
    }

    pub(crate) fn advance(&self, bytes: u64) {
        self.bar.inc(bytes);
        let mut last_line = self.last_line.lock();
        if !self.bar.is_hidden() || last_line.elapsed() < LINE_INTERVAL {
            return;
        }
        *last_line = Instant::now();
        let (done, total) = (self.bar.position(), self.bar.length().unwrap_or(0));
        let rate = (done as f64 / self.bar.elapsed().as_secs_f64()).max(1.0);
        self.notes.print(&format!(
            "{}: {} of about {}, {}/s, {} left",
            self.bar.message(),
            table::bytes(done),
            table::bytes(total),
            table::bytes(rate as u64),
            HumanDuration(Duration::from_secs((total.saturating_sub(done) as f64 / rate) as u64)),
        ));
    }

    /// Keeps a wait before the first chunk out of the rate.
    pub(crate) fn restart_clock(&self) {
        if self.bar.position() == 0 {
            self.bar.reset_elapsed();
        }
    }

    pub(crate) fn note(&self, text: &str) {
        let line = format!("{}: {text}", self.bar.message());
        self.suspend(|| self.notes.print(&line));
    }

    /// Hides the bar while `print` runs. The bar is locked meanwhile, so `print` must not use it.
    pub(crate) fn suspend<T>(&self, print: impl FnOnce() -> T) -> T {
        self.bar.suspend(print)
    }

    pub(crate) fn finish(&self) {
        self.bar.finish_and_clear();
    }
}
