//! `X-Skald-Partial-Success`, for agents that repeat a batch after every error, and so would never get past one bad line.

use axum::http::HeaderMap;

use crate::push::{Reason, Rejections};

const HEADER: &str = "x-skald-partial-success";

/// A mistyped value counts as `false`. An error would make most agents drop valid lines.
pub(crate) fn is_requested(headers: &HeaderMap) -> bool {
    headers.get(HEADER).is_some_and(|value| value.as_bytes().eq_ignore_ascii_case(b"true"))
}

/// Returns true if lines were rejected only for their age or size.
pub(crate) fn covers(rejections: &Rejections) -> bool {
    // For other reasons a retry may store the lines, or the agent is misconfigured and would silently lose all of its lines.
    rejections.counts().iter().all(|count| {
        matches!(
            count.reason,
            Reason::TooOld
                | Reason::TooFarInFuture
                | Reason::LineTooLong
                | Reason::LabelValueTooLong
                | Reason::MetadataTooLarge
                | Reason::MetadataTooMany
        )
    })
}
