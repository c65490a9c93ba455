//! `deploy/` and `docs/` without Docker and without Kubernetes: everything that can be known before an
//! installation is known here.
//!
//! - `render`: every case of values is valid for helm and for Kubernetes, and wrong values are refused.
//! - `consistency`: objects fit one another: selectors, ports, probes, volumes, names.
//! - `admission`: policies of namespaces, and OpenShift, let every pod in.
//! - `programs`: the rendered arguments and files are accepted by the programs.
//! - `monitoring`: rules and dashboard are well-formed.
//! - `images`: Dockerfile and Compose file.
//! - `packages`: the release job's files, and all shell scripts.
//! - `documents`: commands and links of the pages, generated parts.
//! - `running`: what rules and dashboard name exists in a running cluster, and probes are answered.
//! - `gateway`: the chart's nginx in front of that cluster.
//! - `closed`: chart and Compose file with TLS and a login.
//! - `upgrade`: what helm refuses to do to a cluster that is there.

mod admission;
mod closed;
mod consistency;
mod documents;
mod gateway;
mod images;
mod monitoring;
mod packages;
mod programs;
mod references;
mod render;
mod running;
mod upgrade;
