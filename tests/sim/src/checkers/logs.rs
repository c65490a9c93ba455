//! OneObjectPerSeq (and with it FrozenIsStable), LogIsDense, SealFences and RegisteredBeforeFirstCommit:
//! a log position only ever holds one object, which follows another object and no SEAL, and whose writer is registered.
//!
//! SealStaysUntilRetired: a SEAL is deleted only after a root has retired its log.
//!
//! MissedUntilSealed: an ingester stops counting as missing only when its log has ended and it has been silent for the
//! sealing timeout.

use std::{
    collections::{BTreeMap, HashMap},
    time::Duration,
};

use bytes::Bytes;
use skald_catalog::{Root, is_seal, keys};
use skald_model::Writer;

use super::{Violations, objects::Objects};
use crate::settings::SEAL_AFTER;

/// All logs since the beginning.
#[derive(Default)]
pub(super) struct Logs {
    /// The first object at each position. It may be garbage-collected and then recreated by a delayed request.
    first: HashMap<Writer, BTreeMap<u64, Bytes>>,
    ended: HashMap<Writer, u64>,
    /// Number of ingesters marked as sealed.
    pub(super) marked_sealed: usize,
}

impl Logs {
    pub(super) fn written(
        &mut self,
        writer: &Writer,
        seq: u64,
        body: &Bytes,
        objects: &Objects,
        consumed: u64,
        violations: &mut Violations,
    ) {
        let log = self.first.entry(writer.clone()).or_default();
        if let Some(before) = log.get(&seq) {
            // A delayed SEAL may land where an object was folded and deleted. No reader looks there.
            if before != body && seq > consumed {
                violations.add("OneObjectPerSeq", || format!("{writer}/{seq} holds another object than before"));
            }
            return;
        }
        if objects.get(&keys::writer_key(writer)).is_none() {
            violations.add("RegisteredBeforeFirstCommit", || writer.to_string());
        }
        if seq != 1 && !log.contains_key(&(seq - 1)) {
            violations.add("LogIsDense", || format!("{writer}/{seq} has nothing below it"));
        }
        if let Some(end) = self.ended.get(writer) {
            violations.add("SealFences", || format!("{writer}/{seq} stands behind the SEAL at {end}"));
        }
        if is_seal(body) {
            self.ended.insert(writer.clone(), seq);
        }
        log.insert(seq, body.clone());
    }

    /// Checks an ingester that is marked as sealed after being `silent` for this long.
    pub(super) fn marked_sealed(&mut self, writer: &Writer, silent: Duration, violations: &mut Violations) {
        self.marked_sealed += 1;
        if !self.ended.contains_key(writer) || silent < SEAL_AFTER {
            violations.add("MissedUntilSealed", || format!("{writer} is written off after a silence of {silent:?}"));
        }
    }

    pub(super) fn deleted(
        &self,
        (writer, seq): (&Writer, u64),
        body: &Bytes,
        newest: &Root,
        violations: &mut Violations,
    ) {
        if is_seal(body) && self.ended.get(writer) == Some(&seq) && !newest.is_retired(writer) {
            violations.add("SealStaysUntilRetired", || format!("{writer}/{seq} is deleted"));
        }
    }
}
