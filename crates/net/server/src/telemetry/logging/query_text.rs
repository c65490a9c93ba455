//! `server.log_query_text`. A search for a person's address would write it into the log, from which an agent may send it
//! back to Skald.
//!
//! The text is replaced before it becomes a field, so that traces lack it too. The setting is global, like the logger.

use std::{
    fmt::Display,
    panic,
    sync::atomic::{AtomicBool, Ordering::Relaxed},
};

const HIDDEN: &str = "<hidden>";

static IS_HIDDEN: AtomicBool = AtomicBool::new(false);

/// Returns what the log may show of `text`, which is a query or may quote one. That includes every error of a query.
pub fn query_text(text: &(impl Display + ?Sized)) -> String {
    let text = text.to_string();
    if is_hidden() && !text.is_empty() { HIDDEN.to_owned() } else { text }
}

pub(super) fn is_hidden() -> bool {
    IS_HIDDEN.load(Relaxed)
}

/// Hides the text of queries from now on. Replaces the panic hook.
pub(super) fn hide() {
    IS_HIDDEN.store(true, Relaxed);
    // The message of a panic may quote any string, for example one that was sliced wrongly.
    panic::set_hook(Box::new(|panic| {
        let location = panic.location().map(ToString::to_string).unwrap_or_default();
        eprintln!("a thread panicked at {location}: {HIDDEN}");
    }));
}
