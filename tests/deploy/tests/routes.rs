//! The routes of the Gateway API lead where the Ingresses do.

use std::collections::BTreeMap;

use anyhow::{Context, Result, ensure};
use serde_json::Value;
use skald_deploy_tests::chart::{Object, find, render};

/// The name and port of a Service, by path.
type Backends = BTreeMap<String, Value>;

fn of_ingresses(all: &[Object]) -> Result<Backends> {
    let mut backends = Backends::new();
    let ingresses = all.iter().filter(|object| object.kind() == "Ingress");
    for entry in ingresses.flat_map(|ingress| ingress.list("/spec/rules/0/http/paths")) {
        let backend = &entry["backend"]["service"];
        let service = all.iter().find(|object| object.kind() == "Service" && backend["name"] == object.name());
        let ports = service.context("no Service")?.list("/spec/ports");
        let port = ports.iter().find(|port| port["name"] == backend["port"]["name"]).context("no port")?;
        let path = entry["path"].as_str().context("no path")?;
        backends.insert(path.to_owned(), serde_json::json!({"name": backend["name"], "port": port["port"]}));
    }
    Ok(backends)
}

fn of_routes(all: &[Object]) -> Backends {
    let mut backends = Backends::new();
    let routes = all.iter().filter(|object| object.kind().ends_with("Route"));
    for rule in routes.flat_map(|route| route.list("/spec/rules")) {
        for matched in rule["matches"].as_array().into_iter().flatten().cloned().map(Object) {
            let path = match matched.text("/path/value") {
                "" => format!("/{}/{}", matched.text("/method/service"), matched.text("/method/method")),
                path => path.to_owned(),
            };
            backends.insert(path, rule["backendRefs"][0].clone());
        }
    }
    backends
}

#[test]
fn routes_have_the_paths_and_backends_of_the_ingresses() -> Result<()> {
    let ingresses = "ingress.enabled=true,ingress.otlp.enabled=true,allowWithoutLogin=true";
    let routes = "route.enabled=true,route.parentRefs[0].name=edge,route.otlpHostnames={otlp.example}";
    for values in ["", "gateway.basicAuthSecret=users", "mode=single,config.server.otlp_listen_port=5317"] {
        let all = render(&["--set", ingresses, "--set", routes, "--set", values])?;
        let found = of_routes(&all);
        ensure!(!found.is_empty() && found == of_ingresses(&all)?, "{values}: {found:#?}");
    }
    Ok(())
}

#[test]
fn alerts_link_to_the_public_host() -> Result<()> {
    for (values, expect) in [
        ("", None),
        ("ingress.enabled=true", Some("http://skald.example.com")),
        ("ingress.enabled=true,ingress.tls[0].secretName=s,mode=single", Some("https://skald.example.com")),
        (
            "route.enabled=true,route.parentRefs[0].name=edge,route.hostnames={logs.example}",
            Some("http://logs.example"),
        ),
        ("ingress.enabled=true,config.ruler.external_url=http://grafana", None),
    ] {
        let all = render(&["--set", values, "--set", "allowWithoutLogin=true"])?;
        let arguments = all.iter().flat_map(|object| object.list("/spec/template/spec/containers/0/args"));
        let urls: Vec<_> = arguments.filter_map(|it| it.as_str()?.strip_prefix("-ruler.search_page_url=")).collect();
        ensure!(urls == expect.as_slice(), "{values}: {urls:?}");
    }
    Ok(())
}

/// Some versions of ingress-nginx refuse an Ingress with a dot in an `Exact` or `Prefix` path.
#[test]
fn paths_with_a_dot_are_left_to_the_controller() -> Result<()> {
    let all = render(&["--set", "ingress.enabled=true,allowWithoutLogin=true,components.compactor.paths={/v1.0/}"])?;
    let paths = find(&all, "Ingress", "skald")?.list("/spec/rules/0/http/paths");
    for (path, expected) in [
        ("/", "Exact"),
        ("/loki/api/v1/push", "Exact"),
        ("/loki/api/v1/", "Prefix"),
        ("/.well-known/oauth-protected-resource", "ImplementationSpecific"),
        ("/v1.0/", "ImplementationSpecific"),
    ] {
        let entry = paths.iter().find(|entry| entry["path"] == path).context(path)?;
        ensure!(entry["pathType"] == expected, "{entry}");
    }
    Ok(())
}
