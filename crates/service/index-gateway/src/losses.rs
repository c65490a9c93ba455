//! Decides what the known losses mean for one query. No I/O.

use std::collections::BTreeSet;

use skald_catalog::{Extent, LossRecord, LossState, LossSubject, Root, View, replicas_cover};
use skald_model::{TenantId, TimeSet, Timestamp, Writer};
use skald_wire::pb::{self, omission::Cause};

/// Number of time ranges that a view lists for each cause of omissions. The narrowest gaps between any more are filled.
const OMITTED_RANGES_MAX: usize = 64;

/// Returns the times at which the queries of `tenant` succeed, but may lack rows.
pub(crate) fn omissions(root: &Root, tenant: &TenantId, request: &pb::ViewRequest) -> Vec<pb::Omission> {
    let mut losses: Vec<&LossRecord> = root.losses.iter().filter(|loss| loss.warns()).collect();
    // A compactor gives the following up in its next round, and queries must not wait for that.
    let mut unrecorded = Vec::new();
    for log in &request.missing_logs {
        let Some(writer) = Writer::new(&log.writer) else { continue };
        let until = Timestamp::from_millis(log.until_ms as i64);
        let loss = LossRecord::of_missing_log(writer, until, until);
        if root.loss(&loss.subject).is_none_or(|known| known.state != LossState::GivenUp) {
            unrecorded.push(loss);
        }
    }
    losses.extend(&unrecorded);
    let volumes = root
        .losses
        .iter()
        .filter(|loss| loss.state == LossState::Suspected && matches!(loss.subject, LossSubject::Wal { .. }));
    let spare = request.write_quorum.saturating_sub(1) as usize;
    if request.volumes_lost_at_once && !replicas_cover(&Extent::UNKNOWN, volumes.clone(), spare) {
        losses.extend(volumes);
    }

    let (mut forgotten, mut given_up) = (Vec::new(), Vec::new());
    for loss in losses {
        let times = if loss.subject.is_missing_log() { &mut forgotten } else { &mut given_up };
        for extent in loss.extents.iter().filter(|extent| extent.tenant.as_ref().is_none_or(|own| own == tenant)) {
            // The times of unflushed rows are unknown, but those rows arrived before the loss was found.
            let is_open_ended = extent.through == Timestamp::MAX;
            let last =
                if is_open_ended { loss.found_at.saturating_add(request.creation_grace_ns) } else { extent.through };
            times.push((extent.from, last.next()));
        }
    }
    let mut omissions = Vec::new();
    for (cause, times) in [(Cause::Forgotten, forgotten), (Cause::GivenUp, given_up)] {
        for (from, to) in TimeSet::union(times).coarser(0, OMITTED_RANGES_MAX).ranges() {
            omissions.push(pb::Omission { cause: cause.into(), from_ns: from.0, to_ns: to.0, is_read: false });
        }
    }
    omissions
}

/// Returns the writers that have lost their replica of some `queried` rows. `unreadable` has the flushed objects on
/// which this query has failed, and `spare` is the number of replicas that a row can lose.
///
/// # Errors
/// The message for the client, if some rows may have no replica left.
pub(crate) fn lost_replicas(
    view: &View,
    unreadable: &[LossRecord],
    queried: &Extent,
    spare: usize,
) -> Result<BTreeSet<Writer>, String> {
    let root = view.root();
    // Folded sections stay in the view, so a query fails on them only if it reads them.
    let recorded = root.losses.iter().filter(|loss| loss.state.lacks_rows() && !loss.subject.is_folded());
    let unfolded = view.lost().filter(|(position, _)| !root.has_given_up(position)).map(|(_, loss)| loss);
    let losses: Vec<&LossRecord> = recorded.chain(unfolded).chain(unreadable).collect();
    let mut writers = BTreeSet::new();
    for loss in &losses {
        for extent in &loss.extents {
            let Some(needed) = extent.intersection(queried) else { continue };
            if loss.state == LossState::Open || !replicas_cover(&needed, losses.iter().copied(), spare) {
                return Err(loss.query_error(&Extent { tenant: needed.tenant, ..extent.clone() }));
            }
            writers.extend(loss.subject.writer());
        }
    }
    Ok(writers)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn omissions_are_those_of_the_tenant_and_end_after_the_loss() {
        let (own, writer) = (TenantId::new("own").unwrap(), Writer::new("w").unwrap());
        let of_object = |tenant: &str, state| {
            let extent =
                Extent { tenant: TenantId::new(tenant).ok(), from: Timestamp(3), through: Timestamp(5), rows: None };
            LossRecord::new(LossSubject::Object("seg/0/x".into()), "gone", state, vec![extent], Timestamp(9))
        };
        let of_log = LossRecord::of_missing_log(writer, Timestamp::from_millis(1), Timestamp::from_millis(9));
        let forgotten = Some((Cause::Forgotten, i64::MIN, 1_000_008));
        // the root's record, whether the caller's ring lacks the log, and the omission
        let cases = [
            (of_object("own", LossState::GivenUp), false, Some((Cause::GivenUp, 3, 6))),
            (of_object("other", LossState::GivenUp), false, None),
            (of_object("own", LossState::Healed), false, None),
            (of_object("own", LossState::Healed), true, forgotten),
            (of_log.clone(), false, forgotten),
            (of_log.with_state(LossState::Healed, Timestamp(0)), true, forgotten),
            (LossRecord { is_dismissed: true, ..of_log }, true, None),
        ];
        for (loss, lacks_log, expect) in cases {
            let root = Root { losses: vec![loss], ..Root::genesis(0) };
            let missing_logs = Vec::from_iter(lacks_log.then(|| pb::MissingLog { writer: "w".into(), until_ms: 1 }));
            let request = pb::ViewRequest { missing_logs, creation_grace_ns: 7, ..Default::default() };
            let got =
                Vec::from_iter(omissions(&root, &own, &request).iter().map(|it| (it.cause(), it.from_ns, it.to_ns)));
            assert_eq!(got, Vec::from_iter(expect), "{:?} {lacks_log}", root.losses);
        }
    }
}
