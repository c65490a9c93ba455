//! The kinds of task, each with the type of its output.

use skald_logql::Matcher;
use skald_wire::{
    pb,
    task::{FreshnessTask, LeafTask, LogTask, MetricTask, PickTask, StreamsTask, SurveyTask, Task},
};

use super::{
    join::{self, TenantOutput},
    output::{Limited, TaskOutput},
};
use crate::error::QueryError;

/// A kind of task that [`Dispatcher::run`](super::dispatcher::Dispatcher::run) can run.
pub(crate) trait TaskKind: Clone + Send + Sync + 'static {
    type Output: TaskOutput;

    fn into_task(self) -> Task;

    /// Returns the task's LogQL, or `None` if it selects no streams.
    fn query_mut(&mut self) -> Option<&mut String>;

    /// Applies a filter to the lines that the task returns although they do not pass the stages of its query.
    fn restrict_context(&mut self, _filter: &Matcher) {}

    /// Returns the task to run for each tenant of a multi-tenant request.
    fn per_tenant(&self) -> Self {
        self.clone()
    }

    /// Joins the outputs of all tenants of a multi-tenant request. `parts` may be empty.
    fn join(&self, parts: Vec<TenantOutput<Self::Output>>) -> Result<Self::Output, QueryError>;
}

impl TaskKind for LogTask {
    type Output = Limited<pb::LogOutcome>;

    fn into_task(self) -> Task {
        Task::Log(self)
    }

    fn query_mut(&mut self) -> Option<&mut String> {
        Some(&mut self.query)
    }

    fn join(&self, parts: Vec<TenantOutput<Self::Output>>) -> Result<Self::Output, QueryError> {
        join::limited(parts, |parts| join::logs(self, parts))
    }
}

impl TaskKind for PickTask {
    type Output = Limited<pb::LogOutcome>;

    fn into_task(self) -> Task {
        Task::Pick(self)
    }

    fn query_mut(&mut self) -> Option<&mut String> {
        Some(&mut self.log.query)
    }

    fn restrict_context(&mut self, filter: &Matcher) {
        self.context_filters += &format!(" | {filter}");
    }

    fn join(&self, parts: Vec<TenantOutput<Self::Output>>) -> Result<Self::Output, QueryError> {
        join::limited(parts, |parts| {
            // A cursor asks one tenant at a time.
            let next_hash = parts.iter().find_map(|(_, outcome)| outcome.next_hash);
            // The caller ranks the lines before it applies the limit.
            Ok(pb::LogOutcome { next_hash, ..join::logs(&LogTask { limit: u64::MAX, ..self.log.clone() }, parts)? })
        })
    }
}

impl TaskKind for MetricTask {
    type Output = Limited<pb::MetricOutcome>;

    fn into_task(self) -> Task {
        Task::Metric(self)
    }

    fn query_mut(&mut self) -> Option<&mut String> {
        Some(&mut self.query)
    }

    fn join(&self, parts: Vec<TenantOutput<Self::Output>>) -> Result<Self::Output, QueryError> {
        join::limited(parts, join::metrics)
    }
}

impl TaskKind for LeafTask {
    type Output = Limited<pb::MetricOutcome>;

    fn into_task(self) -> Task {
        Task::Leaf(self)
    }

    fn query_mut(&mut self) -> Option<&mut String> {
        Some(&mut self.metric.query)
    }

    fn join(&self, parts: Vec<TenantOutput<Self::Output>>) -> Result<Self::Output, QueryError> {
        join::limited(parts, join::metrics)
    }
}

impl TaskKind for StreamsTask {
    type Output = Limited<pb::StreamsOutcome>;

    fn into_task(self) -> Task {
        Task::Streams(self)
    }

    fn query_mut(&mut self) -> Option<&mut String> {
        Some(&mut self.selector)
    }

    fn per_tenant(&self) -> Self {
        Self { listing: join::listing_per_tenant(&self.listing), ..self.clone() }
    }

    fn join(&self, parts: Vec<TenantOutput<Self::Output>>) -> Result<Self::Output, QueryError> {
        join::limited(parts, |parts| join::streams(&self.listing, parts))
    }
}

impl TaskKind for FreshnessTask {
    /// One outcome for each tenant.
    type Output = Vec<pb::FreshnessOutcome>;

    fn into_task(self) -> Task {
        Task::Freshness(self)
    }

    fn query_mut(&mut self) -> Option<&mut String> {
        None
    }

    fn join(&self, parts: Vec<TenantOutput<Self::Output>>) -> Result<Self::Output, QueryError> {
        Ok(parts.into_iter().flat_map(|(_, outcomes)| outcomes).collect())
    }
}

impl TaskKind for SurveyTask {
    type Output = pb::SurveyOutcome;

    fn into_task(self) -> Task {
        Task::Survey(self)
    }

    fn query_mut(&mut self) -> Option<&mut String> {
        Some(&mut self.query)
    }

    fn join(&self, parts: Vec<TenantOutput<Self::Output>>) -> Result<Self::Output, QueryError> {
        Ok(join::surveys(parts))
    }
}
