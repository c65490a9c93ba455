//! Checks `deploy/` and `docs/` as far as possible without Docker or Kubernetes.
//!
//! - `render`: every case of values is valid for helm and for Kubernetes, and invalid values are rejected.
//! - `consistency`: selectors, ports, probes, volumes and names match across objects.
//! - `admission`: namespace policies and OpenShift admit every pod.
//! - `agents`: the shipped agents retry without a limit, and the collector reads its token from a file.
//! - `programs`: the rendered arguments and files are accepted by the programs.
//! - `commands`: `skaldctl` imports, repairs and backs up with every shipped configuration.
//! - `monitoring`: rules and dashboard are well-formed.
//! - `faults`: every alert fires during a lasting fault, and not after a short one.
//! - `images`: Dockerfile and Compose file.
//! - `packages`: the release job's files, and all shell scripts.
//! - `documents`: commands and links of the pages, generated parts.
//! - `running`: a running cluster exposes the metrics of rules and dashboard, and responds to probes.
//! - `gateway`: the chart's nginx in front of that cluster.
//! - `closed`: chart and Compose file with TLS and a login.
//! - `login`: the chart publishes nothing without a login.
//! - `minikube`: the values that the guide gives to other projects' charts.
//! - `sources`: Services, Ingress and network policies for OTLP over gRPC, syslog and Kafka.
//! - `sizes`: the limits, zones and resource requests of the production sizes.
//! - `store`: the shared volume, and the S3 servers that replace it.
//! - `s3_server`: that server never starts on another server's volume.
//! - `teams`: tenants by namespace, their data sources and limits, and the routes for operators.
//! - `all_tenants`: the data source for all tenants that a person may read.
//! - `upgrade`: changes to an existing cluster that the chart rejects.

mod admission;
mod agents;
mod all_tenants;
mod closed;
mod commands;
mod consistency;
mod documents;
mod faults;
mod gateway;
mod images;
mod login;
mod minikube;
mod monitoring;
mod packages;
mod platform;
mod programs;
mod references;
mod render;
mod routes;
mod running;
mod s3_server;
mod sizes;
mod sources;
mod store;
mod teams;
mod upgrade;
