//! Builds the response to a view request: the tenant's matching sections and delete requests. No I/O.

use std::collections::BTreeMap;

use skald_catalog::{DeleteInForce, Entry, View, ViewSection};
use skald_model::{CommitVector, TenantId, TimeSet, Timestamp};
use skald_segment::{Level, SectionEntry};
use skald_wire::pb;

use crate::{days::filtered_days, windows::large_windows};

/// With more sections, a view is abridged if its caller allows that. Their entries take a few megabytes.
const UNABRIDGED_SECTIONS_MAX: usize = 4096;

/// Builds the response to `request` from `view` and the sections that it has `left_out`.
pub(crate) fn build_response(
    view: &View,
    deletes: &[DeleteInForce],
    tenant: &TenantId,
    request: &pb::ViewRequest,
    left_out: &[Entry],
) -> pb::ViewResponse {
    let range = Timestamp(request.from_ns)..Timestamp(request.to_ns);
    let requests = || deletes.iter().filter(|delete| delete.request.tenant == *tenant);
    let last = range.end.saturating_sub(1);
    let done = requests().filter(|delete| delete.is_applied() && delete.request.overlaps(range.start, last));
    let finished: Vec<_> = done.map(deletion).collect();
    let read = left_out.iter().map(|Entry { object, section, .. }| ViewSection {
        object,
        section,
        unfolded: section.level == Level::FLUSHED,
    });
    let mut all: Vec<_> = read.chain(view.sections(tenant, range)).collect();
    let summarised =
        TimeSet::union(request.summarised.iter().map(|times| (Timestamp(times.from_ns), Timestamp(times.to_ns))));
    if !summarised.is_empty() {
        all.retain(|found| found.unfolded || !summarised.contains(found.section.times()));
    }
    let windows = if request.takes_windows {
        large_windows(&all, |section| may_hold(section, &request.labels))
    } else {
        BTreeMap::new()
    };
    let (mut sections, skipped): (Vec<_>, Vec<_>) =
        all.into_iter().partition(|found| may_hold(found.section, &request.labels));
    let is_abridged = sections.len() > UNABRIDGED_SECTIONS_MAX && !windows.is_empty();
    if is_abridged {
        sections.retain(|found| found.unfolded || !windows.contains_key(&found.section.key));
    }
    // All pending requests of the tenant, regardless of the range: the caller needs them before it requests rows.
    let deletions = requests().filter(|delete| !delete.is_applied()).map(deletion);
    pb::ViewResponse {
        deletions: deletions.chain(view.root().hidden_before(tenant).map(rows_before)).collect(),
        finished,
        filtered_days: if request.takes_filters { filtered_days(view, &sections) } else { Vec::new() },
        sections: sections.into_iter().map(section_ref).collect(),
        skipped: skipped.len() as u64,
        windows: windows.into_values().collect(),
        is_abridged,
        generation: view.root().generation,
        ..pb::ViewResponse::default()
    }
}

/// The positions that `view` covers, including those of `need` that can have no objects.
pub(crate) fn covers(view: &View, need: &CommitVector) -> pb::CommitVector {
    let mut covers = view.covers();
    if !covers.covers(need) && covers.covers(&view.attainable(need)) {
        covers.merge(need);
    }
    pb::CommitVector::from(&covers)
}

fn deletion(delete: &DeleteInForce) -> pb::Deletion {
    pb::Deletion {
        number: delete.unique_number(),
        query: delete.request.query.clone(),
        from_ns: delete.request.from.0,
        through_ns: delete.request.through.0,
        arrived_by: delete.request.arrived_by().unwrap_or_default(),
    }
}

/// A cutoff as a request that never finishes. Queriers of every release hide its rows, also in cached results.
fn rows_before(cutoff: Timestamp) -> pb::Deletion {
    pb::Deletion {
        // Far above the generations that number the other requests.
        number: cutoff.0.cast_unsigned() | (1 << 63),
        query: "{}".to_owned(),
        from_ns: i64::MIN,
        through_ns: cutoff.0.saturating_sub(1),
        arrived_by: 0,
    }
}

fn section_ref(ViewSection { object, section, unfolded }: ViewSection<'_>) -> pb::SectionRef {
    pb::SectionRef { object: object.to_string(), entry: section.encode_without_labels().into(), unfolded }
}

/// Whether a section may have a stream with all the `labels`.
fn may_hold(section: &SectionEntry, labels: &[pb::LabelValues]) -> bool {
    labels.iter().all(|label| label.values.iter().any(|value| section.labels.may_have(&label.name, value)))
}
