//! Colours. A stream has the same colour in every run, so that users recognise it.

use anstyle::{AnsiColor, Style};
use skald_model::Labels;

/// Stream colours: readable on dark and light backgrounds, and without red, which suggests an error.
const STREAM_COLORS: [AnsiColor; 9] = [
    AnsiColor::Green,
    AnsiColor::Yellow,
    AnsiColor::Blue,
    AnsiColor::Magenta,
    AnsiColor::Cyan,
    AnsiColor::BrightGreen,
    AnsiColor::BrightBlue,
    AnsiColor::BrightMagenta,
    AnsiColor::BrightCyan,
];

/// Text styles. All are plain when colours are off.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Palette {
    on: bool,
}

impl Palette {
    /// A palette with colours on or off.
    pub(crate) fn new(on: bool) -> Self {
        Self { on }
    }

    /// Style of timestamps and other secondary text.
    pub(crate) fn faint(self) -> Style {
        if self.on { Style::new().dimmed() } else { Style::new() }
    }

    /// Style of headings.
    pub(crate) fn heading(self) -> Style {
        if self.on { Style::new().bold() } else { Style::new() }
    }

    /// Style of the text that was searched for, as in `grep`.
    pub(crate) fn found(self) -> Style {
        if self.on { AnsiColor::Red.on_default().bold() } else { Style::new() }
    }

    /// Style of problems.
    pub(crate) fn alarm(self) -> Style {
        if self.on { AnsiColor::Red.on_default() } else { Style::new() }
    }

    /// Style of a stream, chosen by the stable hash of its labels.
    pub(crate) fn stream(self, labels: &Labels) -> Style {
        if !self.on {
            return Style::new();
        }
        STREAM_COLORS[(labels.hash64() % STREAM_COLORS.len() as u64) as usize].on_default()
    }
}
