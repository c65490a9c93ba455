//! Messages on stderr, beside the results.

use std::io::Write;

use skald_config::Problem;

use crate::terminal;

/// Prints `text` as a line on stderr. Write errors are ignored.
pub(crate) fn print(text: &str) {
    let _ = writeln!(terminal::stderr(), "{text}");
}

/// Prints the `warnings` about a configuration.
pub(crate) fn warn(warnings: &[Problem]) {
    warnings.iter().for_each(|warning| print(&format!("warning: {warning}")));
}

/// Prints the messages that `--quiet` suppresses.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Notes {
    /// True for `--quiet`.
    pub(crate) quiet: bool,
}

impl Notes {
    /// Prints `text`, unless quiet.
    pub(crate) fn print(self, text: &str) {
        if !self.quiet {
            print(text);
        }
    }
}
