//! The verdict and the table of processes at the top of `/status`, and this process's answer to the others.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use async_trait::async_trait;
use futures::{StreamExt, stream};
use skald_health::{ClusterState, ClusterStatus, Description, Member, Observations, ProcessStatus};
use skald_runtime::blocking;
use skald_server::{Lifecycle, Markup, Metrics};
use skald_wire::{RpcError, api::ProcessApi, pb};
use tokio::time::{Instant, sleep, timeout_at};

use super::figures::sums_by;
use crate::{
    process::{AvoidedQueriers, FlushFailure},
    shared::Shared,
};

/// Time for all processes to answer. Gossip tells of those that do not.
const TIMEOUT: Duration = Duration::from_secs(2);

/// Limit on the calls that are open at once.
const CALLS_MAX: usize = 256;

/// This process, as a part of its cluster.
pub(super) struct Observer {
    pub(super) shared: Arc<Shared>,
    pub(super) lifecycle: Lifecycle,
    pub(super) metrics: Metrics,
    pub(super) avoided_queriers: Option<AvoidedQueriers>,
    pub(super) flush_failure: Option<FlushFailure>,
}

#[async_trait]
impl ProcessApi for Observer {
    async fn describe(&self) -> Result<pb::DescribeResponse, RpcError> {
        let dependencies = self.shared.monitor.dependencies().into_iter();
        let failures = dependencies.filter_map(|(dependency, cause)| {
            Some(pb::FailingDependency { name: dependency.name().to_owned(), cause: cause? })
        });
        let avoided = self.avoided_queriers.iter().flat_map(|list| list());
        let avoided = avoided.map(|(name, has_failed)| pb::AvoidedQuerier { name, has_failed }).collect();
        let metrics = self.metrics.clone();
        Ok(pb::DescribeResponse {
            unready: self.lifecycle.ready().err().unwrap_or_default(),
            is_stopping: self.lifecycle.is_stopping(),
            failures: failures.collect(),
            rejected_files: blocking(move || rejected(&metrics.encode())).await.ok().flatten().unwrap_or_default(),
            avoided,
            flush_failure: self.flush_failure.as_ref().and_then(|failure| failure()).unwrap_or_default(),
        })
    }
}

impl Observer {
    /// Asks all processes, and judges the cluster. It needs neither the bucket nor a ready process.
    pub(super) async fn status(&self) -> ClusterStatus {
        let (shared, timing) = (&self.shared, self.shared.monitor.timing());
        let mut members = self.ask_all().await;
        let unanswered = members.iter().filter(|(member, answer)| answer.is_none() && member.should_answer(timing));
        let suspects: BTreeSet<_> = unanswered.map(|(member, _)| member.instance.incarnation).collect();
        if !suspects.is_empty() {
            // A process that has crashed sends no further report, and one that stops says so within a tick.
            let since = Instant::now() + timing.tick * 2;
            let is_suspect =
                |member: &Member| suspects.contains(&member.instance.incarnation) && member.should_answer(timing);
            let is_confirmed = |member: &Member| Instant::now() > since && member.was_heard_within(since.elapsed());
            while self.members().iter().any(|member| is_suspect(member) && !is_confirmed(member)) {
                sleep(timing.tick / 4).await;
            }
            let confirmed: BTreeSet<_> =
                self.members().iter().filter(|it| is_suspect(it)).map(|it| it.instance.incarnation).collect();
            members = self.ask_all().await;
            for (member, answer) in &mut members {
                member.is_port_unreachable = answer.is_none() && confirmed.contains(&member.instance.incarnation);
            }
        }
        let (own, zone_problem) = (shared.identity.incarnation, shared.monitor.zone_problem());
        Observations { own, members, ring: shared.ring, zone_problem }.status()
    }

    fn members(&self) -> Vec<Member> {
        let shared = &self.shared;
        let report = shared.monitor.report(self.lifecycle.ready().is_ok());
        let own = report.to_record(shared.identity.incarnation, &shared.process_identity());
        Member::all(&shared.gossip.snapshot(), own, shared.gossip.now_ms())
    }

    async fn ask_all(&self) -> Vec<(Member, Option<Description>)> {
        let deadline = Instant::now() + TIMEOUT;
        let ask = |member: Member| async move {
            let response = if member.instance.incarnation == Some(self.shared.identity.incarnation) {
                self.describe().await.ok()
            } else if member.can_be_asked() {
                let client = self.shared.peers.process(&member.instance);
                timeout_at(deadline, client.describe()).await.ok().and_then(Result::ok)
            } else {
                None
            };
            (member, response.map(description))
        };
        stream::iter(self.members()).map(ask).buffer_unordered(CALLS_MAX).collect().await
    }
}

fn description(response: pb::DescribeResponse) -> Description {
    let filled = |text: String| (!text.is_empty()).then_some(text);
    Description {
        unready: filled(response.unready),
        is_stopping: response.is_stopping,
        failures: response.failures.into_iter().map(|failure| (failure.name, failure.cause)).collect(),
        rejected_files: filled(response.rejected_files),
        flush_failure: filled(response.flush_failure),
        avoided: response.avoided.into_iter().map(|querier| (querier.name, querier.has_failed)).collect(),
    }
}

/// Names the files whose last change could not be loaded.
fn rejected(metrics: &str) -> Option<String> {
    let failed = |metric, label| {
        let values = sums_by(metrics, metric, label).into_iter();
        values.filter(|(_, is_loaded)| *is_loaded == 0.0).map(|(name, _)| name.to_owned())
    };
    let mut files = Vec::from_iter(failed("skald_auth_last_reload_successful", "setting"));
    files.extend(failed("skald_tls_last_reload_successful", "setting"));
    files.extend(failed("loki_ruler_config_last_reload_successful", "user").map(|it| format!("the rules of {it}")));
    if metrics.lines().any(|line| line == "loki_runtime_config_last_reload_successful 0") {
        files.push("runtime_config.file".to_owned());
    }
    (!files.is_empty()).then(|| format!("{}; the log has the reason", files.join(", ")))
}

pub(super) fn render(status: &ClusterStatus) -> Markup {
    let rows = status.processes.iter();
    let rows = rows.map(|row| Markup::row(row.is_failing.then_some("UNHEALTHY"), row.cells().map(Markup::text)));
    let class = match status.state {
        ClusterState::Ok => "verdict",
        ClusterState::Changing => "verdict changing",
        ClusterState::Failing => "verdict failing",
    };
    let parts = [
        Markup::paragraph(&status.verdict).in_class(class),
        Markup::table(&ProcessStatus::HEADINGS, rows).in_class("processes"),
    ];
    parts.into_iter().chain(status.missing_roles_text().as_deref().map(Markup::paragraph)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rejected_files_are_named() {
        let metrics = "skald_auth_last_reload_successful{setting=\"auth.users_file\"} N\n\
                       skald_tls_last_reload_successful{setting=\"cluster_tls\"} N\n\
                       loki_ruler_config_last_reload_successful{user=\"shop\"} N\n\
                       loki_runtime_config_last_reload_successful N\n";
        assert_eq!(rejected(&metrics.replace('N', "1")), None);
        let text = rejected(&metrics.replace('N', "0")).unwrap();
        assert!(text.starts_with("auth.users_file, cluster_tls, the rules of shop, runtime_config.file; "), "{text}");
    }

    #[test]
    fn reports_know_every_role() {
        for role in skald_config::Role::ALL.into_iter().chain([skald_config::Role::Kafka]) {
            assert_eq!(Vec::from_iter(skald_health::Roles::named([role.name()]).names()), [role.name()]);
        }
    }
}
