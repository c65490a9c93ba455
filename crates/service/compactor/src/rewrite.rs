//! Rewrites sections into packs, for all jobs. Reads no roots and commits nothing.
//!
//! - `group`: the input that a job selects.
//! - `split`, `task`, `messages`: spread a job over cores and compactors.
//! - `adopt`, `copies`: keep flushed, merged and moved sections as they are, if they have no copies. `probe` looks for copies early.
//! - `slices`: cuts a group into slices that fit in memory.
//! - `reader`, `pages`, `requests`: read indexes and pages, for all jobs. A rewrite reads ahead.
//! - `rows`, `stored`, `variants`: merge and deduplicate the rows of a slice.
//! - `pack`, `spool`: encode, buffer and upload the output.
//!
//! A task holds in memory the compressed pages of a few slices, one decoded page per input and the read-ahead buffers.
//! Without a disk it also holds one pack, and with one the open group. Rows that are compared with other sections are
//! decoded in full, one slice at a time.

mod adopt;
mod copies;
mod group;
mod index_memory;
mod lifetime;
mod messages;
mod pack;
mod pages;
mod probe;
mod reader;
mod requests;
mod rows;
mod slices;
mod split;
mod spool;
mod stored;
mod task;
mod variants;

use std::{iter::repeat_n, slice, sync::Arc, time::Duration};

use futures::future::try_join_all;
use skald_catalog::Catalog;
use skald_memory::{Memory, Share};
use skald_model::Timestamp;
use skald_wire::{RpcError, api::CompactorApi};
use tokio::{sync::Semaphore, time::timeout};

pub(crate) use self::{
    copies::Indexed,
    group::{Copying, Group, Input, TargetRun},
    pages::{PAGES_AT_ONCE, add_rows, fetch_pages, read_index, read_indexes},
    probe::CopyProbe,
    reader::{LONE_ALLOWANCE, Reader},
    split::GroupPart,
};
use self::{
    pack::PackSettings,
    split::{Capacity, deal, raw_bytes},
    task::{Rewritten, Task, row_count},
};
use crate::{
    config::CompactorConfig,
    error::CompactError,
    ids::RandomIds,
    rules::{LimitsOf, Rules},
};

/// Approximate memory of a task: the lines of one slice plus read-ahead.
const TASK_BYTES: u64 = 128 << 20;

/// A task may fetch its memory divided by this in one round trip, or one slice if that is larger.
const FETCHED_DIVISOR: u64 = 4;

/// Each round trip costs requests for every input, and a window has hundreds of adopted sections. So a task fetches up to
/// this much of each input at a time, if its queue has memory to spare.
const FETCHED_INPUT_BYTES: u64 = 4 << 20;
/// Limit on the bytes that a task then fetches at a time.
const FETCHED_BYTES_MAX: u64 = 128 << 20;

/// The tasks of one queue together reserve at most the memory limit divided by this. The budget has room for all
/// three queues, so none waits for the memory of another.
const QUEUE_MEMORY_DIVISOR: u64 = 8;

/// Rewrites sections into new packs. Clones share the limit on running tasks.
#[derive(Clone)]
pub(crate) struct Rewriter {
    settings: PackSettings,
    /// Memory budget of the process.
    memory: Memory,
    tasks_max: usize,
    permits: Arc<Semaphore>,
    /// Parts that have released their permit, and wait for their last uploads. The limit bounds the packs on the disk.
    uploading: Arc<Semaphore>,
    part_bytes: u64,
    peer_timeout: Duration,
}

impl Rewriter {
    /// Creates a rewriter for the shard of `catalog`, and removes spool files left by a crash.
    pub(crate) fn new(
        catalog: &Catalog,
        config: &CompactorConfig,
        ids: RandomIds,
        limits: LimitsOf,
        memory: Memory,
    ) -> Self {
        let settings = PackSettings {
            store: Arc::clone(catalog.store()),
            shard: catalog.shard(),
            ids,
            limits,
            directory: config.directory.as_deref().and_then(spool::prepare),
            field_columns: config.field_columns,
        };
        let fitting = usize::try_from(memory.limit() / QUEUE_MEMORY_DIVISOR / TASK_BYTES).unwrap_or(usize::MAX);
        let tasks_max = config.cores.min(fitting).max(1);
        Self {
            settings,
            memory,
            tasks_max,
            permits: Arc::new(Semaphore::new(tasks_max)),
            uploading: Arc::new(Semaphore::new(tasks_max)),
            part_bytes: config.part_bytes.max(1),
            peer_timeout: config.peer_timeout,
        }
    }

    /// A rewriter whose tasks do not wait for those of this one.
    pub(crate) fn with_own_permits(&self) -> Self {
        let limit = || Arc::new(Semaphore::new(self.tasks_max));
        Self { permits: limit(), uploading: limit(), ..self.clone() }
    }

    /// The number of tasks that the cores and the memory allow at a time.
    pub(crate) fn tasks_max(&self) -> usize {
        self.tasks_max
    }

    fn task_bytes(&self) -> u64 {
        TASK_BYTES.min(self.memory.limit() / QUEUE_MEMORY_DIVISOR)
    }

    /// The fetched bytes that are part of the memory of every task.
    fn included_bytes(&self) -> u64 {
        self.task_bytes() / FETCHED_DIVISOR
    }

    /// Reserves the memory for a task that reads `groups`. Returns it with the bytes that the task may fetch at a time.
    async fn reserve_for(&self, groups: &[Group]) -> (Share, u64) {
        let inputs = groups.iter().flat_map(|group| &group.inputs).map(|input| input.section.stored_bytes);
        let further = further_bytes(self.memory.limit(), self.tasks_max, inputs);
        let share = self.reserve_memory().await;
        let is_free = share.hold_if_free(self.task_bytes() + further);
        (share, self.included_bytes() + if is_free { further } else { 0 })
    }

    /// Creates the reader of a task, which reads the flushed objects of `groups` whole if they have at most `whole_bytes_max`.
    fn reader(&self, groups: &[Group], whole_bytes_max: u64) -> Reader {
        Reader::of_groups(self.settings.store.clone(), groups, whole_bytes_max).reserving(&self.memory)
    }

    /// The memory budget of the process.
    pub(crate) fn memory(&self) -> &Memory {
        &self.memory
    }

    /// The memory limit of the process.
    pub(crate) fn memory_limit(&self) -> u64 {
        self.memory.limit()
    }

    /// Reserves memory for a task. After a timeout it exceeds the budget, because unfolded objects slow every query.
    pub(crate) async fn reserve_memory(&self) -> Share {
        let share = self.memory.share(skald_memory::Part::Folds);
        index_memory::hold(&share, self.task_bytes()).await;
        share
    }

    /// C2: merges each group and uploads the result in packs whose keys are dated `created`.
    ///
    /// A group yields its adopted sections and one per retention period, or more if a pack fills up in between or the
    /// group is split into parts. The `helpers` merge some of these.
    pub(crate) async fn rewrite(
        &self,
        groups: Vec<Group>,
        rules: &Rules,
        created: Timestamp,
        helpers: &[Arc<dyn CompactorApi>],
    ) -> Result<Rewritten, CompactError> {
        let capacity = Capacity {
            compactors: helpers.len() as u64 + 1,
            cores: self.tasks_max as u64,
            part_bytes: self.part_bytes,
            job_bytes: groups.iter().map(|group| raw_bytes(&group.inputs)).sum(),
        };
        let mut tasks = Vec::new();
        for batch in capacity.batches(groups) {
            // The future holds a whole pack writer. Unboxed, its copies in the callers' frames can overflow the stack.
            tasks.push(Box::pin(self.rewrite_batch(batch, capacity, rules, created)));
        }
        let mut output = Rewritten::default();
        let mut parts = Vec::new();
        for (written, left) in try_join_all(tasks).await? {
            output.add(written);
            parts.extend(left);
        }
        output.add(self.merge_parts(&parts, rules, created, helpers).await?);
        for entry in &mut output.entries {
            entry.deletes = rules.applied(entry.tenant());
        }
        Ok(output)
    }

    /// Merges a part of this or another compactor's job.
    pub(crate) async fn merge_part(
        &self,
        part: &GroupPart,
        rules: &Rules,
        created: Timestamp,
    ) -> Result<Rewritten, CompactError> {
        let permit = self.permits.acquire().await;
        let groups = slice::from_ref(&part.group);
        let (memory, fetched_bytes_max) = self.reserve_for(groups).await;
        // A part needs only some bytes of each object.
        let reader = self.reader(groups, self.included_bytes());
        let mut task = Task::new(&self.settings, reader, groups, fetched_bytes_max, rules, created);
        task.merge_part(part).await?;
        let (written, uploads) = task.finish().await?;
        let _uploading = self.uploading.acquire().await;
        drop((permit, memory));
        uploads.finish().await?;
        Ok(written)
    }

    /// Returns the output, and the parts of the groups that were too large.
    async fn rewrite_batch(
        &self,
        groups: Vec<Group>,
        capacity: Capacity,
        rules: &Rules,
        created: Timestamp,
    ) -> Result<(Rewritten, Vec<GroupPart>), CompactError> {
        let _permit = self.permits.acquire().await;
        let (_memory, fetched_bytes_max) = self.reserve_for(&groups).await;
        let reader = self.reader(&groups, fetched_bytes_max);
        let mut task = Task::new(&self.settings, reader, &groups, fetched_bytes_max, rules, created);
        let mut parts = Vec::new();
        for group in &groups {
            parts.extend(task.rewrite_group(group, capacity).await?);
        }
        let (written, uploads) = task.finish().await?;
        uploads.finish().await?;
        Ok((written, parts))
    }

    /// Deals `parts` out to this compactor and the `helpers`, and checks that every row is accounted for.
    async fn merge_parts(
        &self,
        parts: &[GroupPart],
        rules: &Rules,
        created: Timestamp,
        helpers: &[Arc<dyn CompactorApi>],
    ) -> Result<Rewritten, CompactError> {
        let runs = || parts.chunk_by(|a, b| a.run_id == b.run_id);
        let sizes = runs().flat_map(|run| repeat_n(raw_bytes(&run[0].group.inputs) / run.len() as u64, run.len()));
        let mut tasks = Vec::new();
        for (part, compactor) in parts.iter().zip(deal(sizes, helpers.len() + 1)) {
            let helper = compactor.checked_sub(1).map(|index| helpers[index].clone());
            tasks.push(self.merge_with_help(part, rules, created, helper));
        }
        let mut output = Rewritten::default();
        try_join_all(tasks).await?.into_iter().for_each(|written| output.add(written));
        let expected: u64 = runs().map(|run| row_count(&run[0].group.inputs)).sum();
        let written: u64 = output.entries.iter().map(|entry| entry.section.rows).sum();
        let found = written + output.rows.duplicates + output.rows.dropped;
        if found == expected { Ok(output) } else { Err(CompactError::Incomplete { found, expected }) }
    }

    async fn merge_with_help(
        &self,
        part: &GroupPart,
        rules: &Rules,
        created: Timestamp,
        helper: Option<Arc<dyn CompactorApi>>,
    ) -> Result<Rewritten, CompactError> {
        if let Some(helper) = helper {
            let response = timeout(self.peer_timeout, helper.merge_part(part.to_request(created, rules.now()))).await;
            let response = response.unwrap_or_else(|elapsed| Err(RpcError::Deadline(elapsed.to_string())));
            match response.and_then(Rewritten::from_response) {
                Ok(written) => return Ok(written),
                Err(error) => tracing::info!(%error, "another compactor did not merge its part, so this one does"),
            }
        }
        Box::pin(self.merge_part(part, rules, created)).await
    }
}

/// The bytes that a task with inputs of these `stored` sizes fetches at a time, beyond those that its memory includes.
fn further_bytes(memory_limit: u64, tasks_max: usize, stored: impl Iterator<Item = u64>) -> u64 {
    let spare = (memory_limit / QUEUE_MEMORY_DIVISOR / tasks_max as u64).saturating_sub(TASK_BYTES);
    let wanted: u64 = stored.map(|bytes| bytes.min(FETCHED_INPUT_BYTES)).sum();
    wanted.min(FETCHED_BYTES_MAX).saturating_sub(TASK_BYTES / FETCHED_DIVISOR).min(spare)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_task_with_many_inputs_takes_the_memory_that_its_queue_can_spare() {
        // MiB of the process, its tasks, the number and the MiB of the inputs, and the further MiB
        for (limit, tasks, count, size, further) in [
            (4096, 2, 200, 2, 96),
            (4096, 2, 20, 2, 8),
            (4096, 2, 8, 48, 0),
            (4096, 4, 200, 2, 0),
            (3072, 2, 200, 2, 64),
            (128, 1, 200, 2, 0),
        ] {
            let found = further_bytes(limit << 20, tasks, repeat_n(size << 20, count));
            assert_eq!(found, further << 20, "{limit} MiB, {tasks} tasks, {count} inputs of {size} MiB");
        }
    }
}
