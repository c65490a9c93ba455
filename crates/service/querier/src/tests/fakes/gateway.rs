//! A fake index gateway that serves a fixed list of sections.

use std::{collections::BTreeMap, sync::Arc};

use async_trait::async_trait;
use parking_lot::Mutex;
use skald_model::{CommitVector, Timestamp, Writer};
use skald_segment::{SectionEntry, SectionSpan};
use skald_wire::{RpcError, api::GatewayApi, pb};

#[derive(Default)]
pub(super) struct GatewayFaults {
    /// If set, the next response refers to missing objects.
    pub(super) vanished: Option<u32>,
    pub(super) vanished_always: bool,
    /// Returns only the flushed objects that the commit vector requires.
    pub(super) lags: bool,
    /// Returns views that cover no log position.
    pub(super) stuck: bool,
    /// Never responds to the next request.
    pub(super) hangs_once: bool,
    /// The ring member that never responds, or empty.
    pub(super) unreachable: &'static str,
    /// Omits the sections of large windows if it may.
    pub(super) abridges: bool,
    /// Names a day that may have window filters.
    pub(super) has_large_day: bool,
    /// The error for rows without a copy, or empty.
    pub(super) lost_rows: String,
}

pub(super) struct FakeSection {
    pub(super) section: pb::SectionRef,
    pub(super) entry: SectionEntry,
    /// Log position of a flushed object.
    pub(super) position: Option<(Writer, u64)>,
}

#[derive(Default)]
pub(super) struct FakeGateway {
    pub(super) sections: Vec<FakeSection>,
    /// Whether all windows count as large.
    pub(super) has_windows: bool,
    pub(super) faults: Mutex<GatewayFaults>,
    pub(super) deletions: Mutex<Vec<pb::Deletion>>,
    /// Numbers of the completed delete requests.
    pub(super) deleted: Mutex<Vec<pb::Deletion>>,
}

impl FakeGateway {
    /// Returns a client for one call to the ring member `id`.
    pub(super) fn client(self: &Arc<Self>, id: &str) -> Arc<Self> {
        if self.faults.lock().unreachable != id {
            return self.clone();
        }
        Arc::new(Self {
            faults: Mutex::new(GatewayFaults { hangs_once: true, ..Default::default() }),
            ..Self::default()
        })
    }

    /// Returns all folded sections as one day.
    pub(super) fn day(&self) -> pb::FilteredDay {
        let folded = self.sections.iter().filter(|found| !found.section.unfolded);
        let sections = folded.map(|found| SectionSpan::of(&found.section.object, &found.entry).id).collect();
        pb::FilteredDay { folder: "sum/filters/day/".to_owned(), sections }
    }
}

#[async_trait]
impl GatewayApi for FakeGateway {
    async fn view(&self, request: pb::ViewRequest) -> Result<pb::ViewResponse, RpcError> {
        if std::mem::take(&mut self.faults.lock().hangs_once) {
            return std::future::pending().await;
        }
        let mut faults = self.faults.lock();
        let need = CommitVector::try_from(&request.need.unwrap())?;
        let mut sections = Vec::new();
        let mut windows: BTreeMap<i64, pb::LargeWindow> = BTreeMap::new();
        let mut lost_replicas = Vec::new();
        for FakeSection { section, entry, position } in &self.sections {
            if let Some((writer, _)) = position
                && request.unreadable.iter().any(|found| found.object == section.object)
            {
                lost_replicas.push(writer.to_string());
                continue;
            }
            let shown = !faults.lags || position.as_ref().is_none_or(|(writer, seq)| need.get(writer) >= *seq);
            let inside = entry.overlaps(Timestamp(request.from_ns), Timestamp(request.to_ns));
            if inside && !section.unfolded {
                let SectionSpan { id, times: (Timestamp(from_ns), Timestamp(to_ns)) } =
                    SectionSpan::of(&section.object, entry);
                if request.summarised.iter().any(|times| times.from_ns <= from_ns && to_ns <= times.to_ns) {
                    continue;
                }
                if self.has_windows && request.takes_windows {
                    let window = windows.entry(entry.key.window_start.0).or_default();
                    window.summary = format!("sum/{}", entry.key.window_start.0);
                    window.sections.push(pb::SectionSpan { id, from_ns, to_ns });
                    if faults.abridges {
                        continue;
                    }
                }
            }
            let has =
                |label: &pb::LabelValues| label.values.iter().any(|value| entry.labels.may_have(&label.name, value));
            if shown && inside && request.labels.iter().all(has) && entry.key.tenant.as_str() == request.tenant {
                sections.push(section.clone());
            }
        }
        if faults.vanished_always || faults.vanished.take().is_some() {
            sections.iter_mut().for_each(|s| s.object = format!("gone/{}", s.object));
        }
        let covers = if faults.stuck { CommitVector::new() } else { need };
        let deletions = self.deletions.lock().clone();
        let covers = Some(pb::CommitVector::from(&covers));
        let finished = self.deleted.lock().clone();
        Ok(pb::ViewResponse {
            filtered_days: Vec::from_iter((request.takes_filters && faults.has_large_day).then(|| self.day())),
            sections,
            generation: 1,
            omissions: Vec::new(),
            floor: 0,
            covers,
            deletions,
            finished,
            skipped: 0,
            is_abridged: faults.abridges && !windows.is_empty(),
            windows: windows.into_values().collect(),
            lost_replicas,
            lost_rows: faults.lost_rows.clone(),
        })
    }

    async fn committed(&self, _: pb::CommitNotice) -> Result<(), RpcError> {
        Ok(())
    }

    async fn rooted(&self, _: pb::RootNotice) -> Result<(), RpcError> {
        Ok(())
    }

    async fn seen(&self) -> Result<pb::CommitVector, RpcError> {
        Ok(pb::CommitVector::default())
    }
}
