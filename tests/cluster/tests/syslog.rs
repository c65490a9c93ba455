//! Syslog senders: rsyslog to a cluster, and `logger` and TLS clients to a single process.

use std::{
    collections::BTreeMap,
    fs,
    net::{Ipv4Addr, SocketAddr},
    path::Path,
    process::Stdio,
};

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};
use skald_certificates::{Authority, Issued, handshake_error};
use skald_testkit::{Binaries, Client, Service, Topology, cluster::own_address, load::now};
use tokio::{io::AsyncWriteExt, process::Command};

use crate::{cluster_of, laptop::Started, users::until};

const LINES: usize = 10_000;

const SECOND: i64 = 1_000_000_000;

/// `detected_level` by severity.
const LEVELS: [&str; 8] = ["critical", "critical", "critical", "error", "warn", "info", "info", "debug"];

/// Reads messages from a local socket, and forwards each in both formats and framings.
const RSYSLOG: &str = r#"
global(workDirectory="FOLDER")
module(load="imptcp")
input(type="imptcp" path="FOLDER/in")
action(type="omfwd" target="ADDRESS" port="1514" protocol="tcp" action.resumeRetryCount="-1"
       template="RSYSLOG_SyslogProtocol23Format" TCP_Framing="octet-counted")
action(type="omfwd" target="ADDRESS" port="1515" protocol="tcp" action.resumeRetryCount="-1"
       template="RSYSLOG_TraditionalForwardFormat")
"#;

/// A line with its labels and structured metadata.
#[derive(Debug)]
struct Entry {
    timestamp: i64,
    line: String,
    fields: Value,
}

/// rsyslog relays 10 000 lines in each format, and an ingester is killed midway.
#[tokio::test(flavor = "multi_thread")]
async fn rsyslog_loses_nothing_while_an_ingester_is_killed() -> Result<()> {
    let (address, folder) = (own_address(), tempfile::tempdir()?);
    let listeners = json!([
        {"listen_address": format!("{address}:1514"), "tenant": "t", "labels": {"format": "5424"}},
        {"listen_address": format!("{address}:1515"), "tenant": "u", "labels": {"format": "3164"}},
    ]);
    let small = Topology { distributors: 1, queriers: 1, rulers: 0, redis: false, ..Topology::quick() };
    let mut cluster = cluster_of(small.with("syslog.listeners", &listeners.to_string())).await;
    let (new, old) = (cluster.client("t")?, cluster.client("u")?);
    let _rsyslog = rsyslog(folder.path(), address)?;
    let socket = folder.path().join("in");
    until("rsyslog listens", async || Ok(tokio::net::UnixStream::connect(&socket).await.is_ok())).await?;

    // One line per millisecond, starting a minute ago.
    let start = (now() / SECOND - 60) * SECOND;
    let sent_at = |n: usize| start + n as i64 * 1_000_000;
    let mut input = tokio::net::UnixStream::connect(&socket).await?;
    let victim = cluster.names(Service::Ingester).remove(1);
    for n in 0..LINES {
        let (priority, time) = (16 * 8 + n % 8, jiff::Timestamp::from_nanosecond(sent_at(n).into())?);
        let header = format!("<{priority}>1 {time} host-{} app-{} {} ID{}", n % 7, n % 3, 100 + n % 5, n % 2);
        input.write_all(format!("{header} [n@1 text=\"a \\\"{n}\\]\"] line {n}\n").as_bytes()).await?;
        if n == LINES / 4 {
            until("lines arrive", async || Ok(count(&new, "{format=\"5424\"}").await? > 0)).await?;
        } else if n == LINES / 2 {
            cluster.process(&victim)?.kill();
        }
    }

    for (client, format) in [(&new, "5424"), (&old, "3164")] {
        let selector = format!("{{format=\"{format}\"}}");
        until("all lines arrive", async || Ok(count(client, &selector).await? >= LINES)).await?;
        let mut seen = BTreeMap::new();
        for second in 0..LINES as i64 / 1000 {
            for entry in entries(client, &selector, start + second * SECOND, start + (second + 1) * SECOND).await? {
                let n: usize = entry.line.rsplit(' ').next().context("an empty line")?.parse()?;
                let mut expect = json!({
                    "hostname": format!("host-{}", n % 7), "app_name": format!("app-{}", n % 3), "facility": "local0",
                    "proc_id": (100 + n % 5).to_string(), "detected_level": LEVELS[n % 8],
                });
                // RFC 3164 has whole seconds, within which the lines keep their order.
                let mut timestamp = start + second * SECOND + n as i64 % 1000;
                if format == "5424" {
                    expect["msg_id"] = format!("ID{}", n % 2).into();
                    expect["sd_n_1_text"] = format!("a \"{n}]").into();
                    timestamp = sent_at(n);
                }
                ensure!(entry.has(&expect) && entry.timestamp == timestamp, "{entry:?} is not {expect} at {timestamp}");
                ensure!(entry.line.starts_with(&format!("<{}>", 16 * 8 + n % 8)), "{entry:?} lacks its header");
                ensure!(seen.insert(n, entry).is_none(), "line {n} is there twice");
            }
        }
        ensure!(seen.into_keys().eq(0..LINES), "lines are missing in RFC {format}");
        ensure!(count(client, &selector).await? == LINES, "there are additional lines in RFC {format}");
    }
    Ok(())
}

/// One process receives over UDP, TCP and TLS, reloads its CA, and stores the last messages when it stops.
#[tokio::test(flavor = "multi_thread")]
async fn logger_and_tls_clients() -> Result<()> {
    let (address, folder) = (own_address(), tempfile::tempdir()?);
    let (trusted, other, ca_file) =
        (Authority::new("trusted")?, Authority::new("other")?, folder.path().join("ca.crt"));
    let (cert_file, key_file) = trusted.issue(&[&address.to_string()])?.write(folder.path())?;
    fs::write(&ca_file, &trusted.pem)?;
    let secure = SocketAddr::from((address, 6514));
    let listeners = json!([
        {"listen_address": format!("{address}:1514")},
        {"listen_address": format!("{address}:1514"), "listen_protocol": "udp"},
        {"listen_address": secure, "tls_config": {"cert_file": cert_file, "key_file": key_file, "ca_file": ca_file}},
    ]);
    let mut command = Command::new(Binaries::locate()?.all_in_one());
    command.current_dir(&folder).args([
        format!("-server.http_listen_address={address}"),
        format!("-syslog.listeners={listeners}"),
        "-ingester.wal.disk_full_threshold=1".to_owned(),
    ]);
    let url = format!("http://{address}:3100");
    let (client, begun) = (Client::new(vec![url.clone()], vec![url], "fake")?, now() - SECOND);
    let mut skald = Started::new(&mut command)?;
    skald.printed("Ctrl-C").await?;

    for (identity, alert) in [(None, "certificate required"), (Some(&other.issue(&["device"])?), "unknown ca")] {
        let error = handshake_error(secure, identity, &[])?;
        ensure!(error.contains(alert), "{error}");
    }
    ensure!(
        send_tls(secure, &trusted.issue(&["device"])?, b"<14>tls: gr\xfcn \xe2\x82").await?,
        "the handshake failed"
    );
    until("a line arrives over TLS", async || Ok(count(&client, "{app_name=\"tls\"}").await? == 1)).await?;
    fs::write(&ca_file, &other.pem)?;
    let device = other.issue(&["device"])?;
    until("the new CA is trusted", async || send_tls(secure, &device, b"<14>reloaded: text").await).await?;

    let modes = ["--udp --rfc3164", "--udp --rfc5424", "--tcp --rfc3164", "--tcp --rfc5424 --octet-count"];
    fs::write(folder.path().join("lines"), "same\n".repeat(20))?;
    for (n, mode) in modes.into_iter().enumerate() {
        let arguments = format!("{mode} -n {address} -P 1514 -p mail.warning -t mode-{n} -f lines");
        let logger = Command::new("logger").current_dir(&folder).env("TZ", "UTC").args(arguments.split(' ')).status();
        ensure!(logger.await.context("logger")?.success(), "logger {arguments}");
    }
    skald.interrupt().await?;

    let mut skald = Started::new(&mut command)?;
    skald.printed("Ctrl-C").await?;
    for (n, mode) in modes.into_iter().enumerate() {
        let found = entries(&client, &format!("{{service_name=\"mode-{n}\"}}"), begun, now()).await?;
        let expect = json!({"job": "syslog", "facility": "mail", "detected_level": "warn"});
        let is_right = |entry: &Entry| entry.has(&expect) && entry.line.ends_with(" same");
        ensure!(found.len() == 20 && found.iter().all(is_right), "{mode}: {found:?}");
    }
    ensure!(count(&client, "{app_name=\"reloaded\"}").await? == 1, "not one line with the new CA");
    let latin = entries(&client, "{app_name=\"tls\"}", begun, now()).await?.remove(0);
    ensure!(
        latin.line == "<14>tls: gr\u{fffd}n \u{fffd}\u{fffd}" && latin.has(&json!({"replaced_bytes": "fc e2 82"})),
        "{latin:?}"
    );
    skald.interrupt().await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_problem_with_a_connection_is_logged_as_no_rejection() -> Result<()> {
    let address = format!("{}:1514", own_address());
    let listeners = json!([{"listen_address": address, "tenant": "t"}]);
    let cluster = cluster_of(Topology::single_process().with("syslog.listeners", &listeners.to_string())).await;
    let mut connection = tokio::net::TcpStream::connect(&address).await?;
    connection.write_all(b"GET / HTTP/1.1\r\n\r\n").await?;
    let log = || fs::read_to_string(cluster.processes()[0].log());
    until("the problem is logged", async || Ok(log()?.contains("sends an HTTP request"))).await?;
    ensure!(!log()?.contains("pushes were refused"), "{}", log()?);
    Ok(())
}

/// Starts rsyslog, which is killed on drop.
fn rsyslog(folder: &Path, address: Ipv4Addr) -> Result<Started> {
    let config = folder.join("rsyslog.conf");
    fs::write(&config, RSYSLOG.replace("FOLDER", &folder.to_string_lossy()).replace("ADDRESS", &address.to_string()))?;
    Started::new(Command::new("rsyslogd").args(["-n", "-iNONE", "-f"]).arg(config))
}

/// Sends `message` with a client certificate. Returns false if the handshake fails.
async fn send_tls(port: SocketAddr, identity: &Issued, message: &[u8]) -> Result<bool> {
    let folder = tempfile::tempdir()?;
    let ((cert, key), input) = (identity.write(folder.path())?, folder.path().join("input"));
    fs::write(&input, message)?;
    let mut command = Command::new("openssl");
    // In TLS 1.2, the client learns during the handshake whether its certificate is accepted.
    command.args(["s_client", "-tls1_2", "-connect", &port.to_string()]).arg("-cert").arg(cert).arg("-key").arg(key);
    command.stdin(fs::File::open(input)?).stdout(Stdio::null()).stderr(Stdio::null());
    Ok(command.status().await.context("openssl")?.success())
}

impl Entry {
    fn has(&self, fields: &Value) -> bool {
        fields.as_object().is_some_and(|fields| fields.iter().all(|(name, value)| self.fields[name] == *value))
    }
}

async fn entries(client: &Client, query: &str, start: i64, end: i64) -> Result<Vec<Entry>> {
    let (start, end) = (start.to_string(), end.to_string());
    let parameters = [("query", query), ("start", &start), ("end", &end), ("limit", "5000")];
    let response = client.json("/loki/api/v1/query_range", &parameters).await?;
    let mut entries = Vec::new();
    for stream in response["data"]["result"].as_array().context("no result")? {
        for (timestamp, line) in serde_json::from_value::<Vec<(String, String)>>(stream["values"].clone())? {
            entries.push(Entry { timestamp: timestamp.parse()?, line, fields: stream["stream"].clone() });
        }
    }
    Ok(entries)
}

async fn count(client: &Client, selector: &str) -> Result<usize> {
    Ok(client.instant(&format!("sum(count_over_time({selector}[1h]))"), now()).await? as usize)
}
