//! What an audit finds.

use skald_segment::SectionEntry;

use super::object::LiveObject;
use crate::{
    recover::{Flaw, FlawKind},
    state::{LossRecord, LossSubject},
};

/// A discrepancy between bucket and catalog.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Loss {
    /// Key of the object.
    pub key: String,
    /// The problem and its consequence.
    pub reason: String,
    /// What the object is, which decides the remedy.
    pub kind: LossKind,
}

/// The kinds of things that can be missing or corrupt.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LossKind {
    /// An object of the catalog that can be fixed without a loss of rows.
    Flaw(Flaw),
    /// The newest root or one of its pages, without a copy, or all roots.
    Catalog,
    /// A superseded root.
    OlderRoot,
    /// A record of the ledger of delete requests.
    DeleteRecord,
    /// Delete requests that the root has dropped, and whose outcome the ledger lacks.
    DeleteRequests,
    /// A folded object, with the sections that the root expects in it.
    Folded(Vec<SectionEntry>),
    /// A flushed object or a gap that the root has not consumed.
    Flushed(LossSubject),
    /// Something that the root has an open record of.
    Recorded(LossRecord),
}

impl Loss {
    pub(super) fn new(key: impl Into<String>, reason: impl Into<String>, kind: LossKind) -> Self {
        Self { key: key.into(), reason: reason.into(), kind }
    }

    /// The loss of an object in which a check has found a fault.
    pub fn of_object(live: &LiveObject, reason: String) -> Self {
        let kind = match live.sections.is_empty() {
            true => LossKind::Flushed(LossSubject::Object(live.key.clone())),
            false => LossKind::Folded(live.sections.clone()),
        };
        Self::new(&live.key, reason, kind)
    }

    pub(super) fn of_flaw(flaw: Flaw) -> Self {
        let state = if flaw.kind == FlawKind::Corrupt { "is damaged" } else { "is not there" };
        Self::new(flaw.key.clone(), format!("{state}; no lines are lost"), LossKind::Flaw(flaw))
    }

    pub(super) fn of_record(record: LossRecord) -> Self {
        let key = record.subject.object().map_or_else(|| record.subject.to_string(), str::to_owned);
        Self::new(key, format!("{}; queries for its lines fail", record.cause), LossKind::Recorded(record))
    }

    /// Whether it can cost readers rows.
    pub fn costs_rows(&self) -> bool {
        !matches!(
            self.kind,
            LossKind::Flaw(_) | LossKind::OlderRoot | LossKind::DeleteRecord | LossKind::DeleteRequests
        )
    }
}
