//! Scrubbing: verifies the checksums of each folded object just before its inputs, its only copy, are deleted.
//!
//! An object is read once, and not at all if a merge has replaced it by then.

use std::{collections::BTreeSet, sync::Arc};

use futures::{StreamExt, stream};
use skald_blob::BlobError;
use skald_catalog::{LossRecord, LossState, LossSubject, matches_checksums};
use skald_model::Timestamp;
use skald_segment::SectionEntry;

use super::roots::Roots;
use crate::{background, error::CompactError, inspect::COPY_NOT_SERVED, jobs::context::Context};

/// Rounds that a collection waits for objects to be read or healed. One bad object must not fill the bucket.
const WAITS_MAX: u32 = 20;

/// The progress of scrubbing.
#[derive(Default)]
pub(super) struct Scrub {
    /// The objects of the current collection that have been read.
    read: BTreeSet<Arc<str>>,
    waits: u32,
}

impl Scrub {
    /// Returns whether the garbage of `roots` may be deleted. Otherwise the next round heals, and calls this again.
    pub(super) async fn run(&mut self, context: &mut Context, roots: &Roots) -> bool {
        let objects = roots.losing_their_inputs();
        // This wait has no limit: the lines would be lost, and the open loss has called for a person.
        if objects
            .keys()
            .filter_map(|object| open_loss(context, object))
            .any(|loss| loss.cause.ends_with(COPY_NOT_SERVED))
        {
            return false;
        }
        self.read.retain(|object| objects.contains_key(object));
        let damaged = context.state.damaged_objects();
        let mut must_wait = false;
        let mut checks = Vec::new();
        for (object, sections) in objects {
            if damaged.contains(&*object) {
                must_wait |= open_loss(context, &object).is_none();
            } else if !self.read.contains(&object) {
                checks.push(check(context, object, sections));
            }
        }
        let outcomes: Vec<_> = stream::iter(checks).buffered(context.rewriter.tasks_max()).collect().await;
        for (object, outcome) in outcomes {
            must_wait |= !self.note(context, object, outcome);
        }
        if must_wait {
            return self.stops_waiting();
        }
        self.waits = 0;
        true
    }

    /// Counts a wait, and returns whether it is one too many.
    fn stops_waiting(&mut self) -> bool {
        self.waits = (self.waits + 1) % (WAITS_MAX + 1);
        self.waits == 0
    }

    /// Returns whether `object` is known to be intact. Hands it to healing if it is not.
    fn note(&mut self, context: &mut Context, object: Arc<str>, outcome: Result<bool, CompactError>) -> bool {
        let Ok(is_intact) = outcome.inspect_err(|error| {
            tracing::warn!(
                %error,
                "cannot verify a compacted object before its source objects are deleted; garbage collection waits and \
                 retries for a limited time"
            )
        }) else {
            return false;
        };
        if !is_intact {
            context.state.suspect(object.to_string());
        }
        self.read.insert(object);
        is_intact
    }
}

/// Returns whether an object that is about to lose its inputs may still be rebuilt from them.
///
/// A store may forget an object together with an input, which its ingester puts back. The object's age leaves no time for
/// that after a long outage, so the grace period begins anew when the loss is found. Healing tries again within the
/// interval of collections.
pub(super) fn awaits_inputs(context: &Context, roots: &Roots) -> bool {
    let now = Timestamp(context.wall_clock.now_ns());
    let wait = context.config.grace.saturating_add(context.config.gc_interval);
    // A record from a clock that was far ahead must not stop collections.
    let recent = now.earlier_by(wait)..now.later_by(wait);
    let objects = roots.losing_their_inputs();
    objects.keys().filter_map(|object| open_loss(context, object)).any(|loss| recent.contains(&loss.found_at))
}

/// The record of `object`, if healing has already tried its inputs.
fn open_loss<'a>(context: &'a Context, object: &str) -> Option<&'a LossRecord> {
    let loss = context.state.view().root().loss(&LossSubject::Object(object.to_owned()));
    loss.filter(|loss| loss.state == LossState::Open)
}

async fn check(
    context: &Context,
    object: Arc<str>,
    sections: Vec<SectionEntry>,
) -> (Arc<str>, Result<bool, CompactError>) {
    let outcome = is_intact(context, &object, sections).await;
    (object, outcome)
}

async fn is_intact(context: &Context, object: &str, sections: Vec<SectionEntry>) -> Result<bool, CompactError> {
    let _memory = context.rewriter.reserve_memory().await;
    let body = match background::transfer(context.state.catalog().store().get(object)).await {
        Err(BlobError::NotFound { .. } | BlobError::NotServed { .. }) => return Ok(false),
        body => body?,
    };
    background::compute(move || matches_checksums(&sections, &body)).await
}
