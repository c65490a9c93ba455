//! The chart with `closed.enabled` and the closed Compose file, using secrets from `deploy/secrets.sh`.

use std::{fs, net::Ipv4Addr, path::Path, process::Command, time::Duration};

use anyhow::{Context, Result, ensure};
use reqwest::{Method, Url};
use serde_json::{Value, json};
use skald_deploy_tests::{
    chart::{Object, find, render},
    read, root, tools,
};
use skald_testkit::{Access, Binaries, Client, Line, cluster::own_address, load::now};

use crate::{gateway::Gateway, programs};

const CLOSED: &str = "closed.enabled=true,closed.secret=users,closed.tlsSecret=mine";

/// Timeout for every wait.
const TIMEOUT: Duration = Duration::from_secs(120);
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Generates secrets for `names` in `folder`.
pub(crate) fn secrets(folder: &Path, names: &[&str]) -> Result<()> {
    let mut command = Command::new(root().join("deploy/secrets.sh"));
    command.arg(folder).args(names);
    tools::output(command).map(drop)
}

/// Rewrites a configuration to read its secrets from `folder`.
pub(crate) fn with_secrets(config: &str, folder: &Path) -> String {
    let here = format!("{}/", folder.display());
    config.replace("/etc/skald-tls/", &here).replace("/etc/skald-users/", &here)
}

/// Starts the single process of `all` in `folder`, whose subfolder `secrets` has the [`secrets`].
pub(crate) fn start(all: &[Object], folder: &Path, address: Ipv4Addr) -> Result<tokio::process::Child> {
    let config = with_secrets(find(all, "ConfigMap", "skald")?.text("/data/config.yaml"), &folder.join("secrets"));
    fs::write(folder.join("config.yaml"), config)?;
    let mut skald = tokio::process::Command::new(Binaries::locate()?.all_in_one());
    skald.current_dir(folder).env("POD_IP", address.to_string()).kill_on_drop(true);
    skald.args(["-config.file=config.yaml", "-config.expand-env", "-common.path_prefix=data", "-runtime_config.file="]);
    skald.args(["-ingester.wal.disk_full_threshold=1", "-server.log_level=error"]);
    Ok(skald.arg(format!("-server.http_listen_address={address}")).spawn()?)
}

/// In each step, processes, gateway and monitor use only protocols that the pods of the previous step accept. Only the
/// last step rejects plain or anonymous requests.
#[test]
fn each_step_of_the_transition_fits_the_one_before() -> Result<()> {
    for (step, scheme, is_strict) in [("accept", "http", false), ("send", "https", false), ("none", "https", true)] {
        let more = format!("closed.transition={step},monitoring.serviceMonitor.enabled=true,ingress.enabled=true");
        let all = render(&["--set", CLOSED, "--set", &more, "--set", "allowWithoutLogin=true"])?;
        let config: Value = yaml_serde::from_str(find(&all, "ConfigMap", "skald")?.text("/data/config.yaml"))?;
        let nginx = find(&all, "ConfigMap", "skald-gateway")?.text("/data/nginx.conf");
        let endpoint = &find(&all, "ServiceMonitor", "skald")?.0["spec"]["endpoints"][0];
        let tails = config["frontend"]["tail_proxy_url"].as_str().unwrap_or_default();
        ensure!(config["server"]["tls_transition"] == step && config["memberlist"]["keys_file"].is_string(), "{step}");
        ensure!(tails.starts_with(&format!("{scheme}://")), "{step}: {tails}");
        ensure!(nginx.split("proxy_pass ").skip(1).all(|to| to.starts_with(&format!("{scheme}://"))), "{step}");
        ensure!(endpoint["scheme"].as_str().unwrap_or("http") == scheme, "{step}: {endpoint}");
        let annotations = find(&all, "Ingress", "skald")?.labels("/metadata/annotations");
        ensure!(annotations.values().any(|value| value == "HTTPS") == (scheme == "https"), "{step}: {annotations:?}");
        ensure!(nginx.contains("listen 8080") != is_strict, "{step}: the gateway's plain port");
        ensure!(nginx.contains("listen 4317") != is_strict, "{step}: the gateway's plain port for OTLP");
        ensure!(nginx.contains("grpc_pass grpcs://") == (scheme == "https"), "{step}: OTLP to the distributors");
        ensure!(config["auth"]["users_file"].is_string() == is_strict, "{step}: the login");
    }
    Ok(())
}

#[test]
fn the_certificate_of_cert_manager_is_mounted_and_names_what_is_called() -> Result<()> {
    let all =
        render(&["--set", "closed.enabled=true,closed.secret=users,closed.issuerRef.name=ca,closed.extraNames={a.b}"])?;
    let certificate = find(&all, "Certificate", "skald")?;
    let config: Value = yaml_serde::from_str(find(&all, "ConfigMap", "skald")?.text("/data/config.yaml"))?;
    let called = ["a.b", "skald-gateway.logs.svc", "skald-distributor.logs.svc", "skald-query-frontend.logs.svc"];
    for name in called.map(Value::from).iter().chain([&config["cluster_tls"]["server_name"]]) {
        ensure!(certificate.list("/spec/dnsNames").contains(name), "no {name}");
    }
    ensure!(certificate.list("/spec/usages").contains(&json!("client auth")), "it is none for calls");
    let secret = json!({"secretName": certificate.text("/spec/secretName")});
    for workload in all.iter().filter(|object| object.is_workload()) {
        let mut volumes = workload.list("/spec/template/spec/volumes").iter();
        ensure!(volumes.any(|volume| volume["secret"] == secret), "{} has no certificate", workload.name());
    }
    Ok(())
}

/// Runs the rendered configuration, the rendered nginx and the `helm test` script.
#[tokio::test(flavor = "multi_thread")]
async fn the_closed_chart_runs_and_follows_a_new_certificate() -> Result<()> {
    let arguments = ["--set", CLOSED, "--set", "mode=single,storage.backend=filesystem"];
    let (all, folder) = (render(&arguments)?, tempfile::tempdir()?);
    let (address, front, here) = (own_address(), own_address(), folder.path().join("secrets"));
    let names = ["skald.logs.svc", &address.to_string(), &front.to_string()].map(str::to_owned);
    let names = names.each_ref().map(String::as_str);
    secrets(&here, &names)?;
    let _skald = start(&all, folder.path(), address)?;
    let access = |user: &str| Access {
        ca_file: Some(here.join("ca.crt")),
        token: fs::read_to_string(here.join(format!("{user}.token"))).ok(),
    };
    let status = async |user: &str, url: &str| -> Result<u16> {
        Ok(access(user).http()?.build()?.get(url).send().await?.status().as_u16())
    };
    let answered = async |user: &str, url: &str| {
        let polling = async {
            while status(user, url).await.ok() != Some(200) {
                tokio::time::sleep(POLL_INTERVAL).await;
            }
        };
        tokio::time::timeout(TIMEOUT, polling).await.with_context(|| url.to_owned())
    };
    let url = format!("https://{address}:3100");
    answered("nobody", &format!("{url}/ready")).await?;
    let metrics = format!("{url}/metrics");
    ensure!([status("nobody", &metrics).await?, status("metrics", &metrics).await?] == [401, 200]);

    let mut test = Command::new("sh");
    test.arg(root().join("deploy/helm/skald/files/roundtrip.sh"));
    for variable in find(&all, "Pod", "skald-test")?.list("/spec/containers/0/env") {
        let value = variable["value"].as_str().context("a value")?.replace("skald.logs.svc", &address.to_string());
        test.env(variable["name"].as_str().context("a name")?, value.replace("/closed", &here.display().to_string()));
    }
    ensure!(tools::output(test)?.contains("pushed and queried back"));

    let services = [("skald".to_owned(), format!("{address}:3100"))];
    let gateway = Gateway::at(front, &services, &arguments, Some(&here)).await?;
    let client = |user| Client::with_access(vec![gateway.url.clone()], vec![gateway.url.clone()], "t", access(user));
    let lines = [Line { timestamp: now(), text: "closed".to_owned() }];
    ensure!(client("nobody")?.push_once(&[("app", "a")], &lines).await?.0 == 401, "a push without a login");
    ensure!(client("agent")?.push_once(&[("app", "a")], &lines).await?.0 == 204, "a push of the agent");
    ensure!(client("grafana")?.tail(r#"{app="a"}"#, lines[0].timestamp).await?.next().await? == lines, "the tail");
    ensure!(gateway.export(&access("nobody"), None, "t", "closed").await? == "16", "an export without a login");
    ensure!(gateway.export(&access("agent"), None, "t", "closed").await? == "0", "an export of the agent");
    operators_work_through_the_gateway(&gateway.url, &access("admin"), &access("grafana")).await?;

    // Rotate the authority. The request succeeds only after both nginx and the server have reloaded it.
    fs::remove_file(here.join("ca.key"))?;
    secrets(&here, &names)?;
    answered("admin", &format!("{}/status", gateway.url)).await
}

/// Every link of `/status` and every route of `skaldctl` works for an operator, and none of the latter for another user.
async fn operators_work_through_the_gateway(url: &str, operator: &Access, reader: &Access) -> Result<()> {
    let (operator, reader) = (operator.http()?.build()?, reader.http()?.build()?);
    let page = operator.get(format!("{url}/status")).header("accept", "text/html").send().await?.text().await?;
    let links = page.split("<a href=\"").skip(1).filter_map(|rest| Some(rest.split_once('"')?.0));
    let links = Vec::from_iter(links.filter(|link| !link.contains("://")));
    ensure!(links.len() >= 10, "{page}");
    for link in links {
        let status = operator.get(Url::parse(url)?.join(link)?).send().await?.status();
        ensure!(status == 200, "{link}: {status}");
    }
    for (method, path, expected) in [
        (Method::GET, "/tenants/usage", [200, 403]),
        (Method::GET, "/tenants/refusals", [200, 403]),
        (Method::GET, "/compactor/retention", [200, 403]),
        (Method::GET, "/compactor/rewrite", [200, 403]),
        (Method::POST, "/compactor/run", [200, 403]),
        (Method::GET, "/compactor/ring", [200, 403]),
        // Skald misses the member to forget.
        (Method::POST, "/ring", [400, 403]),
        // These would change whichever process the request reaches.
        (Method::POST, "/queries", [405, 405]),
        (Method::POST, "/log_level", [405, 405]),
        (Method::POST, "/flush", [404, 404]),
        (Method::POST, "/ingester/shutdown", [404, 404]),
    ] {
        for (client, expected) in [&operator, &reader].into_iter().zip(expected) {
            let response = client.request(method.clone(), format!("{url}{path}")).body("").send().await?;
            // A compactor without work answers 204.
            let status = if response.status().is_success() { 200 } else { response.status().as_u16() };
            ensure!(status == expected, "{method} {path}: {response:?}");
        }
    }
    Ok(())
}

#[test]
fn the_closed_compose_file_has_its_secrets() -> Result<()> {
    let folder = tempfile::tempdir()?;
    secrets(folder.path(), &["skald", "localhost"])?;
    let yaml = |name: &str| anyhow::Ok(yaml_serde::from_str::<Value>(&read(&format!("deploy/docker/{name}"))?)?);
    let (open, closed) = (yaml("docker-compose.yaml")?, yaml("docker-compose.closed.yaml")?);
    let texts = |list: &Value| -> Vec<String> {
        list.as_array().into_iter().flatten().filter_map(Value::as_str).map(str::to_owned).collect()
    };
    for (name, service) in closed["services"].as_object().context("services")? {
        let (mut targets, mut output_text) = (Vec::new(), format!("{} {}", service["command"], service["healthcheck"]));
        for volume in texts(&service["volumes"]).into_iter().chain(texts(&service["env_file"])) {
            let (source, target) = volume.trim_end_matches(":ro").split_once(':').unwrap_or((&volume, ""));
            targets.push(target.to_owned());
            match source.strip_prefix("./secrets/") {
                Some(file) => ensure!(folder.path().join(file).is_file(), "{name}: no {source}"),
                None => {
                    // Alloy's file is not YAML.
                    let is_yaml = Path::new(source).extension().is_some_and(|extension| extension == "yaml");
                    output_text +=
                        &if is_yaml { yaml(source)?.to_string() } else { read(&format!("deploy/docker/{source}"))? };
                    let mounts = texts(&open["services"][name]["volumes"]);
                    ensure!(mounts.iter().any(|mount| mount.contains(target)), "{name}: {source} replaces nothing");
                }
            }
        }
        ensure!(!output_text.contains("http://skald"), "{name} speaks clear text");
        for rest in output_text.split("/run/skald/").skip(1) {
            let file = format!("/run/skald/{}", rest.split(['"', '}']).next().unwrap_or_default());
            ensure!(targets.contains(&file), "{name} has no {file}");
        }
    }
    let here = format!("{}/", folder.path().display());
    let placed = |word: &String| word.replace("/run/skald/", &here).replace("/etc/skald/config", "deploy/docker/skald");
    let mut arguments: Vec<_> = texts(&closed["services"]["skald"]["command"]).iter().map(placed).collect();
    // The stack has one tenant on purpose. This silences the warning about that, and no other.
    arguments.push("-auth_enabled=true".to_owned());
    programs::verify(&arguments)
}
