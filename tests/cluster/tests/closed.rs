//! Closed clusters: TLS on every port and call, and encrypted gossip.

use std::{fs, net::SocketAddr, time::Duration};

use anyhow::{Context, Result, ensure};
use serde_json::Value;
use skald_certificates::{Authority, handshake_error, random_key};
use skald_testkit::{Access, Cluster, Line, Load, Service, Topology, load::now};

use crate::{TIMEOUT, cluster_of};

/// Interval between polls and between pushes.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

async fn until(what: &str, mut holds: impl AsyncFnMut() -> Result<bool>) -> Result<()> {
    let polling = async {
        while !holds().await? {
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        Ok(())
    };
    tokio::time::timeout(TIMEOUT, polling).await.with_context(|| format!("waiting until {what}"))?
}

/// Waits until every process has reloaded each of `settings` at least `count` times.
async fn reloaded(cluster: &Cluster, settings: &[&str], count: usize) -> Result<()> {
    for (process, setting) in cluster.processes().iter().flat_map(|p| settings.iter().map(move |s| (p, s))) {
        until(&format!("{} has read {setting}", process.name()), async || {
            let log = fs::read_to_string(process.log())?;
            let is_reload = |line: &&str| line.contains("level=info") && line.contains("reloaded");
            Ok(log.lines().filter(is_reload).filter(|line| line.contains(setting)).count() >= count)
        })
        .await?;
    }
    Ok(())
}

/// Rotates the authority, certificate and gossip key as `docs/security.md` describes. Pushes are not retried.
#[tokio::test(flavor = "multi_thread")]
async fn every_secret_is_replaced_under_load_without_a_failed_push() -> Result<()> {
    let mut cluster = cluster_of(Topology { closed: true, ..Topology::quick() }).await;
    let (start, kept) = (now(), cluster.client("t")?);
    let mut tail = kept.tail(r#"{app="closed"}"#, start).await?;
    let secrets = cluster.secrets().context("a closed cluster")?;
    let (authority, key) = (Authority::new("next")?, random_key()?);
    let rotation = async {
        secrets.trust(&[&secrets.authority, &authority])?;
        secrets.set_gossip_keys(&[&secrets.gossip_key, &key])?;
        reloaded(&cluster, &["cluster_tls.ca_file", "memberlist.keys_file"], 1).await?;
        secrets.certify(&authority)?;
        secrets.set_gossip_keys(&[&key, &secrets.gossip_key])?;
        reloaded(&cluster, &["cluster_tls.cert_file", "server.http_tls_config.cert_file"], 1).await?;
        reloaded(&cluster, &["memberlist.keys_file"], 2).await?;
        secrets.trust(&[&authority])?;
        secrets.set_gossip_keys(&[&key])?;
        reloaded(&cluster, &["cluster_tls.ca_file"], 2).await?;
        reloaded(&cluster, &["memberlist.keys_file"], 3).await
    };
    let (done, mut pushed) = (std::cell::Cell::new(false), Vec::new());
    let pushes = until("the rotation is over", async || {
        // One client reuses its connections, and the other makes a new handshake.
        for client in [&kept, &cluster.client("t")?] {
            let line = [Line { timestamp: now(), text: format!("n={}", pushed.len()) }];
            let (status, text) = client.push_once(&[("app", "closed")], &line).await?;
            ensure!(status == 204, "{status} {text}");
            pushed.extend(line);
        }
        Ok(done.get())
    });
    tokio::try_join!(async { rotation.await.map(|()| done.set(true)) }, pushes)?;

    let mut tailed = Vec::new();
    while tailed.len() < pushed.len() {
        tailed.extend(tail.next().await?);
    }
    tailed.sort();
    ensure!(tailed == pushed, "the tail that was open all the time shows other lines");
    // Processes that have only the new secrets can join and open new connections to the others.
    for name in cluster.names(Service::Querier) {
        cluster.process(&name)?.restart(TIMEOUT).await?;
        cluster.process(&name)?.wait_for_ring_state("index-gateway-0", "ACTIVE", TIMEOUT).await?;
    }
    ensure!(cluster.client("t")?.lines(r#"{app="closed"}"#, start, now(), 5000).await? == pushed, "other lines");
    Ok(())
}

/// Rulers call frontends and each other over HTTP. They are the only role that a push and a query do not exercise.
#[tokio::test(flavor = "multi_thread")]
async fn rulers_connect_and_untrusted_clients_are_rejected() -> Result<()> {
    let mut cluster = cluster_of(Topology { closed: true, rulers: 2, ..Topology::quick() }).await;
    let http = cluster.http()?;
    let rulers = [cluster.process("ruler-0")?.http_url(), cluster.process("ruler-1")?.http_url()];
    let group = "{name: g, interval: 1s, rules: [{alert: Always, expr: 'vector(1)'}]}";
    let request = http.post(format!("{}/loki/api/v1/rules/n", rulers[0])).header("x-scope-orgid", "t");
    request.body(group).send().await?.error_for_status()?;
    for ruler in rulers {
        until("both rulers show the alert that one evaluates", async || {
            let request = http.get(format!("{ruler}/prometheus/api/v1/alerts")).header("x-scope-orgid", "t");
            Ok(request.send().await?.json::<Value>().await?["data"]["alerts"][0]["state"] == "firing")
        })
        .await?;
    }

    let (stranger, plain) = (Authority::new("stranger")?.issue(&["skald"])?, Access::default().http()?.build()?);
    let anonymous = Access { token: None, ..cluster.access() }.http()?.build()?;
    for process in cluster.processes() {
        let grpc = SocketAddr::from((process.address(), cluster.grpc_port()));
        for url in [process.http_url().replace("https:", "http:"), format!("http://{grpc}")] {
            let response = plain.get(&url).send().await?;
            ensure!(
                response.status() == 400 && response.text().await? == "this port speaks TLS: use https://\n",
                "{url}"
            );
        }
        for (shown, alert) in [(None, "alert certificate required"), (Some(&stranger), "alert unknown ca")] {
            let output_text = handshake_error(grpc, shown, &[])?;
            ensure!(output_text.contains(alert), "{}: {output_text}", process.name());
        }
        let status = anonymous.get(format!("{}/config", process.http_url())).send().await?.status();
        ensure!(status == 401, "{} answers {status} without a login", process.name());
    }
    Ok(())
}

/// Performs the three rollouts of `docs/security.md` under load.
#[tokio::test(flavor = "multi_thread")]
async fn a_running_cluster_is_closed_in_three_rollouts() -> Result<()> {
    let topology =
        Topology { distributors: 1, queriers: 1, rulers: 0, redis: false, closed: false, ..Topology::quick() };
    let mut cluster =
        crate::start_unchanged(topology.with("ingester.lifecycler.unregister_on_shutdown", "false")).await;
    let mut client = cluster.client("t")?;
    let mut load = Load::start(cluster.client("t")?);
    cluster.close()?;
    let users = cluster.secrets().context("a closed cluster")?.folder().join("users.yaml").display().to_string();
    for step in ["accept", "send", "none"] {
        cluster.set("server.tls_transition", step);
        // Enable authentication last, once all clients have credentials.
        cluster.set("auth.users_file", if step == "none" { &users } else { "" });
        for service in Service::ALL {
            for name in cluster.names(service) {
                cluster.reconfigure(&name)?.restart(TIMEOUT).await?;
                load.wait_for(20, TIMEOUT).await?;
            }
        }
        let oracle = load.finish().await?;
        oracle.check_lines(&client).await?;
        // Clients switch to HTTPS while both schemes are accepted.
        client = cluster.client("t")?;
        load = Load::start(cluster.client("t")?);
    }
    load.finish().await.map(drop)
}
