//! The resources that a cluster uses, from the kernel and from the processes' metrics.

use std::collections::HashMap;

use anyhow::{Context, Result, ensure};
use skald_testkit::{Cluster, Process, Service};
use tokio::process::Command;

use crate::server;

/// The series of CPU time, with the label `role`.
pub(super) const CPU_SECONDS: &str = "cpu_seconds";
/// The series of the bytes on the ingesters' gRPC ports, under their names in `ss`.
pub(super) const BYTES_RECEIVED: &str = "bytes_received";
pub(super) const BYTES_SENT: &str = "bytes_acked";
/// The series of requests to the bucket, with the label `method`.
pub(super) const BUCKET_REQUESTS: &str = "bucket_requests";

/// Values by source and series. A source is a process or a connection, whose last values stay when it has ended.
#[derive(Clone, Default)]
pub(super) struct Usage(HashMap<(String, String), f64>);

impl Usage {
    /// Updates the values of all running processes.
    pub(super) async fn read(&mut self, cluster: &Cluster) -> Result<()> {
        for (method, requests) in cluster.s3().counts().requests {
            self.set("bucket", &format!(r#"{BUCKET_REQUESTS}{{method="{method}"}}"#), requests as f64);
        }
        let http = cluster.http()?;
        for process in cluster.processes() {
            ensure!(!process.has_ended(), "{} has ended\n{}", process.name(), process.log_end());
            self.read_process(&http, process).await?;
            if process.service() == Service::Ingester {
                self.read_connections(&format!("{}:{}", process.address(), cluster.grpc_port())).await?;
            }
        }
        Ok(())
    }

    pub(super) async fn read_process(&mut self, http: &reqwest::Client, process: &Process) -> Result<()> {
        let Some(pid) = process.pid() else { return Ok(()) };
        let source = pid.to_string();
        let response = http.get(format!("{}/metrics", process.http_url())).send().await?.error_for_status()?;
        for line in response.text().await?.lines().filter(|line| !line.starts_with('#')) {
            if let Some((series, value)) = line.rsplit_once(' ') {
                self.set(&source, series, value.parse().with_context(|| format!("the metric {line}"))?);
            }
        }
        let series = format!(r#"{CPU_SECONDS}{{role="{}"}}"#, process.service().name());
        self.set(&source, &series, server::cpu_seconds(pid)?);
        Ok(())
    }

    async fn read_connections(&mut self, address: &str) -> Result<()> {
        let output = Command::new("ss").args(["-tinHO", "src", address]).output().await.context("ss, of iproute2")?;
        ensure!(output.status.success(), "ss: {}", String::from_utf8_lossy(&output.stderr));
        for line in String::from_utf8_lossy(&output.stdout).lines() {
            let addresses: String = line.split_whitespace().skip(3).take(2).collect();
            for (name, value) in line.split_whitespace().filter_map(|field| field.split_once(':')) {
                if [BYTES_RECEIVED, BYTES_SENT].contains(&name) {
                    self.set(&addresses, name, value.parse()?);
                }
            }
        }
        Ok(())
    }

    fn set(&mut self, source: &str, series: &str, value: f64) {
        self.0.insert((source.to_owned(), series.to_owned()), value);
    }

    /// Returns the growth of each value since the `earlier` reading.
    pub(super) fn since(&self, earlier: &Self) -> Self {
        Self(self.0.iter().map(|(key, value)| (key.clone(), value - earlier.0.get(key).unwrap_or(&0.0))).collect())
    }

    /// Sums the series of `name` that have all `labels`, each written as `name="value"`.
    pub(super) fn sum(&self, name: &str, labels: &[&str]) -> f64 {
        let named = self.0.iter().filter(|((_, series), _)| series.split('{').next() == Some(name));
        let selected = named.filter(|((_, series), _)| labels.iter().all(|label| series.contains(label)));
        selected.fold(0.0, |sum, (_, value)| sum + value)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_restarted_process_counts_with_both_of_its_lives() {
        let mut usage = Usage::default();
        usage.set("1", r#"rows{path="a"}"#, 10.0);
        let start = usage.clone();
        usage.set("1", r#"rows{path="a"}"#, 15.0);
        usage.set("2", r#"rows{path="a"}"#, 2.0);
        usage.set("2", r#"rows{path="b"}"#, 1.0);
        usage.set("2", "rows_dropped", 100.0);
        let used = usage.since(&start);
        assert_eq!([used.sum("rows", &[]), used.sum("rows", &[r#"path="a""#])], [8.0, 7.0]);
    }
}
