//! Error reporting: the message on stderr and the exit status.

use std::{error::Error, fmt, io, process::ExitCode};

use crate::notes;

/// A usage error found after the command line was parsed (exit status 2).
#[derive(Debug)]
pub(crate) struct Usage(pub(crate) String);

impl fmt::Display for Usage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl Error for Usage {}

/// The verdict of `status` is a fault (exit status 3). The command has printed the verdict.
#[derive(Debug)]
pub(crate) struct ClusterFails;

impl fmt::Display for ClusterFails {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the cluster has a fault")
    }
}

impl Error for ClusterFails {}

/// The reader of stdout has closed the pipe, as `head` does. The process then exits successfully and silently.
///
/// This needs its own type because a lost connection to the server is a broken pipe, too.
#[derive(Debug)]
pub(crate) struct OutputClosed;

impl fmt::Display for OutputClosed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the output was closed")
    }
}

impl Error for OutputClosed {}

/// Marks a broken pipe as [`OutputClosed`]. Use it for errors of writes to stdout.
pub(crate) fn mark_closed_output(error: io::Error) -> io::Error {
    match error.kind() {
        io::ErrorKind::BrokenPipe => io::Error::new(io::ErrorKind::BrokenPipe, OutputClosed),
        _ => error,
    }
}

/// Prints `failure` and returns the exit status.
pub(crate) fn report(failure: &anyhow::Error) -> ExitCode {
    if is_output_closed(failure) {
        return ExitCode::SUCCESS;
    }
    if failure.is::<ClusterFails>() {
        return ExitCode::from(3);
    }
    notes::print(&format!("error: {}", text(failure)));
    if failure.chain().any(|cause| cause.is::<Usage>()) {
        return ExitCode::from(2);
    }
    ExitCode::FAILURE
}

fn is_output_closed(failure: &anyhow::Error) -> bool {
    let marked = |cause: &(dyn Error + 'static)| {
        cause.downcast_ref::<io::Error>().and_then(io::Error::get_ref).is_some_and(|inner| inner.is::<OutputClosed>())
    };
    failure.chain().any(marked)
}

/// Joins the chain of causes, skipping those already contained in the text.
pub(crate) fn text(failure: &anyhow::Error) -> String {
    let mut text = String::new();
    for cause in failure.chain().map(ToString::to_string) {
        if text.is_empty() {
            text = cause;
        } else if !text.contains(&cause) {
            text = format!("{text}: {cause}");
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;
    use anyhow::anyhow;

    #[test]
    fn causes_are_printed_once() {
        let io = || io::Error::from(io::ErrorKind::ConnectionRefused);
        let cases = [
            (anyhow!("a"), "a"),
            (anyhow!("a").context("b"), "b: a"),
            (anyhow!("a").context("b: a"), "b: a"),
            (anyhow::Error::new(io()).context("cannot reach x"), "cannot reach x: connection refused"),
        ];
        for (failure, expect) in cases {
            assert_eq!(text(&failure), expect);
        }
    }

    #[test]
    fn only_our_own_pipe_is_silent() {
        let broken = || io::Error::from(io::ErrorKind::BrokenPipe);
        assert!(is_output_closed(&anyhow::Error::new(mark_closed_output(broken())).context("x")));
        assert!(!is_output_closed(&broken().into()));
        assert!(!is_output_closed(&mark_closed_output(io::Error::from(io::ErrorKind::NotFound)).into()));
    }
}
