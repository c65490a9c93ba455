//! Audits the logs: finds gaps, and objects that no reader looks at.

use std::ops::RangeInclusive;

use skald_blob::BlobMeta;
use skald_model::{CommitVector, LogPosition, Writer};

use super::finding::{Loss, LossKind};
use crate::{
    client::Catalog,
    error::CatalogError,
    keys,
    state::{LossState, LossSubject, Root, encode_seal},
};

impl Catalog {
    /// Finds the missing objects above the positions that `root` has consumed: those before a `listed` one, those up to
    /// a watermark that was `recorded` before the listing, and those that a server has missed.
    pub(super) async fn gaps(
        &self,
        root: &Root,
        listed: &[BlobMeta],
        recorded: &CommitVector,
    ) -> Result<Vec<Loss>, CatalogError> {
        let mut watermarks = root.consumed.clone();
        let mut gaps = Vec::new();
        let positions: Vec<_> = listed.iter().filter_map(|meta| keys::parse_log_key(&meta.key)).collect();
        for (writer, seq) in positions {
            let unlisted = watermarks.get(&writer) + 1..=seq.saturating_sub(1);
            gaps.extend(self.gap(root, &writer, unlisted, &format!("{writer}/{seq} is")).await?);
            watermarks.raise(&writer, seq);
        }
        for (writer, seq) in recorded.iter() {
            gaps.extend(self.gap(root, writer, watermarks.get(writer) + 1..=seq, "its writer has committed it").await?);
            watermarks.raise(writer, seq);
        }
        for record in root.losses.iter().filter(|record| record.state == LossState::Suspected) {
            let Some((writer, seq)) = record.subject.object().and_then(keys::parse_log_key) else { continue };
            if seq > watermarks.get(&writer) {
                let reason = "is not there, though its writer has committed it";
                gaps.push(Loss::new(keys::log_key(&writer, seq), reason, LossKind::Flushed(record.subject.clone())));
            }
        }
        Ok(gaps)
    }

    /// The loss of the `unlisted` positions of a log, if readers need any. `evidence` says why they should exist.
    async fn gap(
        &self,
        root: &Root,
        writer: &Writer,
        mut unlisted: RangeInclusive<u64>,
        evidence: &str,
    ) -> Result<Option<Loss>, CatalogError> {
        let last = *unlisted.end();
        let first = unlisted.find(|&seq| !is_given_up(root, &keys::log_key(writer, seq)));
        let Some(first) = first else { return Ok(None) };
        if root.ended.contains(writer) {
            return Ok(None);
        }
        let key = keys::log_key(writer, first);
        // The listing of a directory can miss an object that is created meanwhile.
        match self.has_object(&key).await {
            Ok(true) => return Ok(None),
            Err(error) if !error.is_not_served() => return Err(error),
            _ => {}
        }
        let reason = format!("is not there, though {evidence}: a gap of {} in the log", last - first + 1);
        let subject = match first == last {
            true => LossSubject::Object(key.clone()),
            false => LossSubject::Gap { writer: writer.clone(), seqs: first..=last },
        };
        Ok(Some(Loss::new(key, reason, LossKind::Flushed(subject))))
    }
}

/// Whether `key` is a log position whose unreadable rows were given up.
pub(super) fn is_given_up(root: &Root, key: &str) -> bool {
    keys::parse_log_key(key).is_some_and(|(writer, seq)| root.has_given_up(&LogPosition { writer, seq }))
}

/// Whether `meta` is at a log position that was garbage-collected, or lies behind a SEAL. An ingester of Skald 0.2
/// writes there after its volume was put back.
pub(super) fn is_unread(root: &Root, meta: &BlobMeta) -> bool {
    let Some((writer, seq)) = keys::parse_log_key(&meta.key) else { return false };
    if root.is_retired(&writer) && seq == root.consumed.get(&writer) {
        // The SEAL is deleted only some time after the log was retired.
        return meta.size != encode_seal(&LogPosition { writer, seq }).len() as u64;
    }
    seq <= root.collected.get(&writer) || (root.ended.contains(&writer) && seq > root.consumed.get(&writer))
}
