//! The reasons for which a job ends early.

use skald_memory::Shortage;

/// The reason for which a job ended early.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Interrupt {
    /// The host has cancelled the job.
    #[error("the request was cancelled before its evaluation finished")]
    Cancelled,
    /// The process has no memory for the job. Another attempt may succeed.
    #[error(transparent)]
    Shortage(#[from] Shortage),
    /// The job exceeds its limits.
    #[error(transparent)]
    TooCostly(#[from] TooCostly),
}

/// The limit that a job has exceeded.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TooCostly {
    /// The limit on work.
    #[error("evaluation exceeds the work limit of {0} operations")]
    Work(usize),
    /// The limit on reserved bytes.
    #[error("evaluation exceeds the limit of {} MiB on working memory", .0 >> 20)]
    Memory(usize),
}

impl Interrupt {
    /// Unwinds to the start of the current job. Unlike a panic, this prints nothing.
    pub(crate) fn raise(self) -> ! {
        std::panic::resume_unwind(Box::new(self))
    }
}
