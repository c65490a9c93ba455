//! The chart's objects for OTLP over gRPC, syslog and Kafka, and its network policies.

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};
use skald_deploy_tests::chart::{Object, SOURCES, find, render, selects};

/// A load balancer must not expose the HTTP and gRPC ports.
#[test]
fn the_syslog_service_has_only_the_listeners() -> Result<()> {
    for (mode, receiver) in [("mode=microservices", "skald-distributor"), ("mode=single", "skald")] {
        let all = render(&["-f", SOURCES, "--set", mode])?;
        let (syslog, own) = (find(&all, "Service", "skald-syslog")?, find(&all, "Service", receiver)?);
        let port = |name, protocol, port| json!({"name": name, "port": port, "targetPort": name, "protocol": protocol});
        let ports = |number| [port("tcp-1514", "TCP", number), port("udp-1514", "UDP", number)];
        ensure!(syslog.list("/spec/ports") == ports(514), "{mode}: {}", syslog.0);
        ensure!(own.list("/spec/ports").ends_with(&ports(1514)), "{mode}: {}", own.0);
        ensure!(syslog.labels("/spec/selector") == own.labels("/spec/selector"), "{mode}: other pods");
        ensure!(syslog.text("/spec/type") == "LoadBalancer", "{mode}: {}", syslog.0);
        ensure!(syslog.text("/spec/loadBalancerSourceRanges/0") == "192.0.2.0/24", "{mode}: open to everyone");
    }
    Ok(())
}

#[test]
fn objects_of_unused_sources_are_absent() -> Result<()> {
    let names = ["skald-kafka", "skald-syslog", "skald-otlp"];
    for (arguments, expect) in [(&[][..], false), (&["-f", SOURCES], true)] {
        let all = render(&[arguments, &["--set", "ingress.enabled=true,allowWithoutLogin=true"]].concat())?;
        for name in names {
            ensure!(all.iter().any(|object| object.name() == name) == expect, "{name} with {arguments:?}");
        }
    }
    let all = render(&["--set", "gateway.otlpPort=0"])?;
    ensure!(!find(&all, "ConfigMap", "skald-gateway")?.text("/data/nginx.conf").contains("grpc"), "OTLP is still on");
    ensure!(find(&all, "Service", "skald-gateway")?.list("/spec/ports").len() == 1, "its port is still open");
    Ok(())
}

/// It has the access rules of the other Ingress, and does not order the certificate a second time.
#[test]
fn the_ingress_for_otlp_speaks_grpc_to_its_backend() -> Result<()> {
    for (set, protocol, backend) in [
        ("mode=microservices", "GRPC", "skald-distributor"),
        ("closed.enabled=true,closed.secret=users,closed.tlsSecret=mine", "GRPCS", "skald-distributor"),
        ("gateway.basicAuthSecret=users", "GRPC", "skald-gateway"),
    ] {
        let all = render(&["-f", SOURCES, "--set", set])?;
        let ingress = find(&all, "Ingress", "skald-otlp")?;
        let annotations = json!({
            "nginx.ingress.kubernetes.io/backend-protocol": protocol,
            "nginx.ingress.kubernetes.io/whitelist-source-range": "192.0.2.0/24",
        });
        ensure!(ingress.0["metadata"]["annotations"] == annotations, "{set}: {}", ingress.0);
        let service = &ingress.list("/spec/rules/0/http/paths")[0]["backend"]["service"];
        ensure!(*service == json!({"name": backend, "port": {"name": "grpc-otlp"}}), "{set}: {service}");
    }
    Ok(())
}

/// Returns the `from` lists of all rules that admit traffic to `port` of `workload`. `null` admits everyone.
fn admitted<'a>(all: &'a [Object], workload: &Object, port: &Value) -> Vec<&'a Value> {
    let protocol = |port: &Value| port["protocol"].as_str().unwrap_or("TCP").to_owned();
    let names = |entry: &Value| entry["port"] == port["name"] && protocol(entry) == protocol(port);
    let policies = all.iter().filter(|object| object.kind() == "NetworkPolicy");
    policies
        .filter(|policy| selects(&policy.labels("/spec/podSelector/matchLabels"), &workload.pod_labels()))
        .flat_map(|policy| policy.list("/spec/ingress"))
        .filter(|rule| rule["ports"].as_array().is_none_or(|ports| ports.iter().any(names)))
        .map(|rule| &rule["from"])
        .collect()
}

#[test]
fn the_production_values_close_the_internal_ports() -> Result<()> {
    let all = render(&["-f", "deploy/helm/skald/values-production-s3.yaml"])?;
    let labels = json!({"app.kubernetes.io/name": "skald", "app.kubernetes.io/instance": "skald"});
    let release = json!([{"podSelector": {"matchLabels": labels}}]);
    for workload in all.iter().filter(|object| object.is_workload()) {
        for port in workload.containers()[0]["ports"].as_array().context("no ports")? {
            let is_internal = port["name"] == "grpc" || port["name"] == "gossip";
            let expect = if is_internal { vec![&release] } else { vec![&release, &Value::Null] };
            ensure!(admitted(&all, workload, port) == expect, "{} {port}", workload.name());
        }
    }
    Ok(())
}

#[test]
fn network_policies_open_each_port_to_its_clients_only() -> Result<()> {
    let more = "config.server.otlp_listen_port=4317,minio.enabled=true,redis.enabled=true";
    let all = render(&["-f", SOURCES, "--set", more])?;
    let labels = json!({"app.kubernetes.io/name": "skald", "app.kubernetes.io/instance": "skald"});
    let release = json!([{"podSelector": {"matchLabels": labels}}]);
    let monitoring = json!([{"namespaceSelector": {"matchLabels": {"name": "monitoring"}}}]);
    let devices = json!([{"ipBlock": {"cidr": "192.0.2.0/24"}}]);
    for workload in all.iter().filter(|object| object.is_workload()) {
        for port in workload.containers()[0]["ports"].as_array().context("no ports")? {
            let expect = match (workload.name(), port["name"].as_str().context("a port without a name")?) {
                ("skald-gateway", _) => vec![&release, &Value::Null],
                (_, "http-metrics" | "grpc-otlp") => vec![&release, &monitoring],
                (_, "tcp-1514" | "udp-1514") => vec![&release, &devices],
                _ => vec![&release],
            };
            let got = admitted(&all, workload, port);
            ensure!(got == expect, "{} {port}: {got:?}", workload.name());
        }
    }
    Ok(())
}
