//! Compiles delete requests, and remembers those that were too costly to evaluate.
//!
//! A failed request stays pending, so queries keep hiding its rows, and jobs go on without it. A restart tries it again.

use std::{collections::BTreeMap, sync::Arc};

use parking_lot::Mutex;
use prometheus_client::metrics::gauge::Gauge;
use skald_catalog::{DeleteId, DeleteRequest};
use skald_retention::{Deletion, DeletionError};
use skald_server::Workers;

use crate::error::CompactError;

/// Clones share the failures.
#[derive(Clone)]
pub(crate) struct Deletions {
    pub(crate) workers: Workers,
    failures: Arc<Mutex<BTreeMap<DeleteId, String>>>,
    failed: Gauge,
}

impl Deletions {
    pub(crate) fn new(workers: Workers, failed: Gauge) -> Self {
        Self { workers, failures: Arc::default(), failed }
    }

    /// Compiles `requests` on a worker. The deletions are [lenient](Deletion::lenient).
    pub(crate) async fn compile(&self, requests: &[DeleteRequest]) -> Result<Vec<Deletion>, CompactError> {
        if requests.is_empty() {
            return Ok(Vec::new());
        }
        let requests = requests.to_vec();
        Ok(self.workers.run(move |_| requests.iter().map(compile).collect::<Result<Vec<_>, _>>()).await??)
    }

    /// Records the failure of `request`, if its `deletion` has failed.
    pub(crate) fn review(&self, request: &DeleteRequest, deletion: &Deletion) {
        if !deletion.has_failed() {
            return;
        }
        let Some(problem) = deletion.problem() else { return };
        tracing::error!(
            tenant = %request.tenant, request_id = request.api_id(), problem,
            "a delete request has failed and stays pending; its lines are not removed from the object store"
        );
        let mut failures = self.failures.lock();
        failures.insert(request.id(), problem);
        self.failed.set(failures.len() as i64);
    }

    /// Returns the reason for which `request` has failed.
    pub(crate) fn failure(&self, request: &DeleteRequest) -> Option<String> {
        let failures = self.failures.lock();
        // Computing an id hashes the query.
        if failures.is_empty() { None } else { failures.get(&request.id()).cloned() }
    }

    /// Forgets the failures of all requests but the `kept` ones. Returns whether there were any.
    pub(crate) fn retain(&self, kept: &[DeleteId]) -> bool {
        let mut failures = self.failures.lock();
        let before = failures.len();
        failures.retain(|id, _| kept.contains(id));
        self.failed.set(failures.len() as i64);
        failures.len() < before
    }
}

fn compile(request: &DeleteRequest) -> Result<Deletion, DeletionError> {
    Ok(Deletion::new(&request.query, request.from, request.through)?.arrived_by(request.arrived_by()).lenient())
}
