//! Rules that deliver to a real Alertmanager and a real Prometheus, both with TLS and authentication.

use std::{collections::BTreeSet, time::Duration};

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};
use skald_testkit::{Client, Line, Receiver, ReceiverProcess, Service, Topology, load::now};
use tokio::time::{Instant, sleep, timeout};

use crate::{TIMEOUT, cluster_of};

/// Number of rule groups, enough that each of two rulers owns some.
const GROUPS: usize = 8;

/// Evaluation interval. All groups are evaluated at the same instants, so a busy machine has this long before it skips
/// an evaluation.
const INTERVAL: Duration = Duration::from_secs(3);

/// Time for which Alertmanager keeps an alert without an update: four times `common.ring.heartbeat_timeout`. Another
/// ruler must take over within this time, which takes that timeout plus one evaluation.
const ALERT_LIFETIME: Duration = Duration::from_secs(20);

/// Polling interval.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Alerts fire, reach Alertmanager, survive a ruler failure without a gap, and resolve. The recorded series reach
/// Prometheus, with gaps of at most one interval.
#[tokio::test(flavor = "multi_thread")]
async fn alerts_and_series_survive_a_ruler() -> Result<()> {
    // Disable authentication, under which only rulers may list a ruler's own groups.
    let topology = Topology { rulers: 0, ..Topology::quick() }.with("auth.users_file", "");
    let mut cluster = cluster_of(topology).await;
    let alertmanager = cluster.receiver(Receiver::Alertmanager).await?;
    let prometheus = cluster.receiver(Receiver::Prometheus).await?;
    for (path, value) in [
        ("ruler.alertmanager_url", alertmanager.url()),
        ("ruler.alertmanager_client", client_of_alertmanager(&alertmanager).to_string()),
        ("ruler.remote_write.enabled", "true".to_owned()),
        ("ruler.remote_write.clients", json!({ "prometheus": client_of_prometheus(&prometheus) }).to_string()),
    ] {
        cluster.set(path, &value);
    }
    let rulers = [cluster.add(Service::Ruler)?, cluster.add(Service::Ruler)?];
    cluster.wait_ready().await?;

    // Alerts fire and resolve quickly, but the window is longer than any push delay on a busy machine.
    let http = cluster.http()?;
    let surviving = cluster.process(&rulers[1])?.http_url();
    for group in 0..GROUPS {
        let expr = r#"sum(count_over_time({app="shop"} |= "error" [10s]))"#;
        let rules = format!(
            "name: g{group}\ninterval: {}s\nrules:\n- {{alert: Errors{group}, expr: '{expr} > 0', for: 2s}}\n\
             - {{record: 'shop:errors:count10s', expr: '{expr}', labels: {{group: g{group}}}}}\n",
            INTERVAL.as_secs()
        );
        post(&http, &format!("{surviving}/loki/api/v1/rules/shop"), rules).await?;
    }
    let errors = tokio::spawn(push_errors(cluster.client("t")?));
    let all: BTreeSet<String> = (0..GROUPS).map(|group| format!("Errors{group}")).collect();
    wait_for(&alertmanager, &all).await.context("alerts must reach Alertmanager")?;

    let evaluated = own_groups(&http, &cluster.process(&rulers[0])?.http_url()).await?;
    ensure!((1..GROUPS).contains(&evaluated), "{evaluated} of {GROUPS} groups are evaluated by the first ruler");
    let killed = now();
    cluster.process(&rulers[0])?.kill();
    // Watch until the other ruler owns all groups and the alerts of the dead ruler would have expired.
    let begun = Instant::now();
    while begun.elapsed() < ALERT_LIFETIME + INTERVAL || own_groups(&http, &surviving).await? < GROUPS {
        ensure!(begun.elapsed() < TIMEOUT, "the other ruler does not take the groups over");
        let shown = alerts(&alertmanager).await?;
        ensure!(shown == all, "after {:?} Alertmanager shows only {shown:?}", begun.elapsed());
        sleep(POLL_INTERVAL).await;
    }
    let shown: Value = get(&http, &format!("{surviving}/prometheus/api/v1/alerts")).await?;
    let shown = shown["data"]["alerts"].as_array().context("alerts")?.clone();
    ensure!(shown.len() == GROUPS, "{shown:?}");
    for alert in shown {
        let active: String = alert["activeAt"].as_str().context("activeAt")?.to_owned();
        ensure!(alert["state"] == "firing", "{alert}");
        ensure!(seconds(&active)? * 1_000_000_000 <= killed, "{alert} begins anew");
    }

    errors.abort();
    wait_for(&alertmanager, &BTreeSet::new()).await.context("alerts must resolve")?;
    recorded_without_gaps(&prometheus).await
}

fn client_of_alertmanager(server: &ReceiverProcess) -> Value {
    json!({
        "tls_ca_path": server.certificate(),
        "tls_cert_path": server.certificate(),
        "tls_key_path": server.key(),
        "basic_auth_username": ReceiverProcess::USER,
        "basic_auth_password": ReceiverProcess::PASSWORD,
    })
}

fn client_of_prometheus(server: &ReceiverProcess) -> Value {
    json!({
        "url": format!("{}/api/v1/write", server.url()),
        "tls_config": {"ca_file": server.certificate(), "cert_file": server.certificate(), "key_file": server.key()},
        "basic_auth": {"username": ReceiverProcess::USER, "password_file": server.password_file()},
    })
}

async fn push_errors(client: Client) {
    loop {
        let line = Line { timestamp: now(), text: "level=error msg=boom".to_owned() };
        // Ignore failures, because the next push follows shortly.
        let _ = client.push(&[("app", "shop")], &[line], 3).await;
        sleep(Duration::from_millis(200)).await;
    }
}

async fn post(http: &reqwest::Client, url: &str, body: String) -> Result<()> {
    let response = http.post(url).header("x-scope-orgid", "t").body(body).send().await?;
    let (status, text) = (response.status().as_u16(), response.text().await?);
    ensure!(status == 202, "{url}: {status} {text}");
    Ok(())
}

async fn get(http: &reqwest::Client, url: &str) -> Result<Value> {
    let response = http.get(url).header("x-scope-orgid", "t").send().await?;
    response.json().await.with_context(|| url.to_owned())
}

/// Returns the number of groups that a ruler evaluates itself.
async fn own_groups(http: &reqwest::Client, ruler: &str) -> Result<usize> {
    Ok(get(http, &format!("{ruler}/ruler/groups")).await?.as_array().context("groups")?.len())
}

/// Names of the alerts that Alertmanager shows.
async fn alerts(alertmanager: &ReceiverProcess) -> Result<BTreeSet<String>> {
    let shown = alertmanager.json("/api/v2/alerts").await?;
    let name = |alert: &Value| Some(alert["labels"]["alertname"].as_str()?.to_owned());
    Ok(shown.as_array().context("alerts")?.iter().filter_map(name).collect())
}

async fn wait_for(alertmanager: &ReceiverProcess, expect: &BTreeSet<String>) -> Result<()> {
    let seen = async {
        while alerts(alertmanager).await? != *expect {
            sleep(POLL_INTERVAL).await;
        }
        Ok(())
    };
    match timeout(TIMEOUT, seen).await {
        Ok(outcome) => outcome,
        Err(_) => anyhow::bail!("expected {expect:?}, shown are {:?}", alerts(alertmanager).await?),
    }
}

/// Checks that every group has a series, and that no series misses two consecutive samples.
async fn recorded_without_gaps(prometheus: &ReceiverProcess) -> Result<()> {
    let response = prometheus.json("/api/v1/query?query=shop:errors:count10s[1h]").await?;
    let series = response["data"]["result"].as_array().with_context(|| response.to_string())?;
    ensure!(series.len() == GROUPS, "{} series", series.len());
    for one in series {
        let times = one["values"].as_array().context("samples")?.iter().map(|sample| sample[0].as_f64());
        let times: Vec<f64> = times.collect::<Option<_>>().context("times")?;
        ensure!(times.len() > 5 && times.iter().all(|time| time.fract() == 0.0), "{one}");
        ensure!(times.windows(2).all(|pair| pair[1] - pair[0] <= 2.0 * INTERVAL.as_secs_f64()), "a gap in {one}");
    }
    Ok(())
}

/// Parses a time such as `2026-01-31T10:00:00Z` into seconds since the epoch.
fn seconds(text: &str) -> Result<i64> {
    let timestamp: jiff::Timestamp = text.parse().with_context(|| text.to_owned())?;
    Ok(timestamp.as_second())
}
