//! Receives the ingesters' rows before a read is planned, as long as they are few.
//!
//! Their streams and timestamps then show which stored rows may be copies of them, usually none. Of a larger answer only the
//! times are known in advance, and all stored rows at those times are merged with it.

use std::{collections::VecDeque, sync::Arc};

use futures::{StreamExt, stream::BoxStream};
use skald_model::Rows;

use super::ingesters::{ByIngester, IngesterRows, decode_message};
use crate::{error::Failure, snapshot::attempt::Attempt};

/// Bytes of rows that one task receives in advance.
pub(crate) const RECEIVED_BYTES_MAX: usize = 8 << 20;

/// The sorted rows of one ingester.
pub(crate) struct RecentRows {
    pub(crate) received: VecDeque<Rows>,
    /// The rows that follow, unless all are received.
    pub(crate) rest: Option<BoxStream<'static, Result<Rows, Failure>>>,
    /// Whether a stream has altered labels.
    has_altered: bool,
}

/// All that is known of the ingesters' rows before they are merged, besides their times.
#[derive(Clone)]
pub(crate) enum MemoryRows {
    /// The rows themselves, since they are few.
    Received(Arc<[Rows]>),
    /// No distributor has altered the labels of their streams.
    Plain,
    /// Some may be variants of other streams.
    Altered,
}

impl MemoryRows {
    pub(crate) fn received(&self) -> &[Rows] {
        if let Self::Received(rows) = self { rows } else { &[] }
    }
}

/// Receives about `room` bytes of `answer`.
///
/// # Errors
/// If an ingester fails.
pub(crate) async fn receive(
    attempt: &Attempt,
    answer: ByIngester<IngesterRows>,
    mut room: usize,
) -> Result<Vec<RecentRows>, Failure> {
    let mut all = Vec::with_capacity(answer.len());
    for (instance, rows) in answer {
        let cost = attempt.cost.clone();
        let has_altered = rows.has_altered;
        let messages = rows.into_messages().map(move |message| decode_message(&cost, &instance.id, message)).boxed();
        let mut recent = RecentRows { received: VecDeque::new(), rest: Some(messages), has_altered };
        while room > 0
            && let Some(messages) = &mut recent.rest
        {
            let Some(rows) = messages.next().await.transpose()? else {
                recent.rest = None;
                break;
            };
            room = room.saturating_sub(rows.heap_bytes());
            recent.received.push_back(rows);
        }
        all.push(recent);
    }
    Ok(all)
}

/// Returns all that a plan can know of `recent`.
pub(crate) fn known(recent: &[RecentRows]) -> MemoryRows {
    if recent.iter().all(|rows| rows.rest.is_none()) {
        MemoryRows::Received(recent.iter().flat_map(|rows| rows.received.iter().cloned()).collect())
    } else if recent.iter().any(|rows| rows.has_altered) {
        MemoryRows::Altered
    } else {
        MemoryRows::Plain
    }
}
