//! The data source for all tenants that a person may read, to which traces link.

use std::{collections::BTreeSet, fs, path::Path, process::Command};

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};
use skald_deploy_tests::{
    chart::{Object, render},
    tools,
};
use skald_testkit::{Access, Client, Line, cluster::own_address, load::now, until};

use crate::{
    closed,
    gateway::Gateway,
    platform::example,
    teams::{self, file, render_guide},
};

const TRACES_GUIDE: &str = "docs/tempo-and-mimir.md";

fn sources(all: &[Object]) -> Result<Vec<Value>> {
    let provisioned = file(all, "skald-data-source", "skald.yaml")?;
    provisioned["datasources"].as_array().cloned().context("no data sources")
}

/// The data source that the manual's configuration of Tempo links to.
fn linked_source(all: &[Object]) -> Result<Value> {
    let tempo: Value = yaml_serde::from_str(&example(TRACES_GUIDE, "From a trace to its lines")?)?;
    let uid = &tempo["datasources"][0]["jsonData"]["tracesToLogsV2"]["datasourceUid"];
    sources(all)?.into_iter().find(|source| source["uid"] == *uid).with_context(|| format!("no data source {uid}"))
}

/// Without users, `*` reads every tenant. Without a person's token, it reads all tenants of a shared login.
#[test]
fn only_single_sign_on_gets_the_wildcard() -> Result<()> {
    for (set, is_expected) in [
        ("", true),
        ("mode=microservices", true),
        ("dataSource.config.jsonData.oauthPassThru=false", false),
        ("dataSource.config.jsonData.oauthPassThru=no", false),
        ("dataSource.config.jsonData.oauthPassThru=null", false),
        ("dataSource.config.jsonData.oauthPassThru=null,config.querier.multi_tenant_queries_enabled=true", false),
        ("dataSource.enabled=false", false),
        ("config.auth.jwt.issuer=", false),
        ("closed.transition=accept", false),
        ("closed.transition=send", false),
        ("config.auth_enabled=false", false),
        ("config.querier.multi_tenant_wildcard_enabled=false", false),
    ] {
        let all = render_guide(&["--set", set]).context(set)?;
        let is_enabled = file(&all, "skald", "config.yaml")?["querier"]["multi_tenant_wildcard_enabled"] == true;
        let is_provisioned = all.iter().any(|object| object.text("/data/skald.yaml").contains("httpHeaderValue1: '*'"));
        ensure!([is_enabled, is_provisioned] == [is_expected; 2], "{set}: {is_enabled}, {is_provisioned}");
    }
    let open = "dataSource.enabled=true,dataSource.config.jsonData.oauthPassThru=true";
    let all = render(&["--set", open, "--set", "config.querier.multi_tenant_wildcard_enabled=true"])?;
    ensure!(sources(&all)?.len() == 1, "a cluster without users has the data source");
    Ok(())
}

#[test]
fn no_shared_login_reaches_all_tenants() -> Result<()> {
    let logins = json!({
        "url": "https://shared:shared@skald-gateway.logs.svc", "isDefault": true,
        "basicAuth": true, "basicAuthUser": "shared",
        "jsonData": {"tlsAuth": true, "httpHeaderName2": "Authorization"},
        "secureJsonData": {
            "basicAuthPassword": "shared", "httpHeaderValue2": "shared", "tlsClientCert": "shared", "tlsClientKey": "shared",
        },
    });
    let expected = linked_source(&render_guide(&[])?)?;
    ensure!(expected["jsonData"]["derivedFields"][0]["datasourceUid"] == "tempo", "{expected}");
    // `--set-json` would replace the guide's `dataSource.config`, and a file is merged with it.
    let values = tempfile::NamedTempFile::new()?;
    fs::write(&values, json!({"dataSource": {"config": logins}}).to_string())?;
    let all = render_guide(&["-f", values.path().to_str().context("a path")?])?;
    ensure!(linked_source(&all)? == expected, "{}", linked_source(&all)?);
    let with_login = sources(&all)?.into_iter().filter(|source| source["jsonData"]["httpHeaderName2"].is_string());
    ensure!(with_login.count() == 4, "a tenant's data source has lost its login");
    Ok(())
}

/// Runs `script` in `folder`, with a function for JWT's encoding.
fn shell(folder: &Path, script: &str, argument: &str) -> Result<String> {
    let script = format!("encode() {{ basenc --base64url -w0 | tr -d =; }}\n{script}");
    let mut command = Command::new("sh");
    command.args(["-ec", &script, "sh", argument]).current_dir(folder);
    tools::output(command)
}

/// Creates the identity provider's key, and `keys.json` for Skald.
const CREATE_KEY: &str = r#"openssl genrsa -out provider.key 2048
n=$(openssl rsa -in provider.key -noout -modulus | cut -d = -f 2 | basenc -d --base16 | encode)
printf '{"keys": [{"kty": "RSA", "kid": "a", "alg": "RS256", "e": "AQAB", "n": "%s"}]}' "$n" > keys.json"#;

/// Prints a token with the claims `$1`.
const SIGN: &str = r#"text=$(printf '{"alg": "RS256", "kid": "a"}' | encode).$(printf %s "$1" | encode)
printf %s "$text.$(printf %s "$text" | openssl dgst -sha256 -sign provider.key | encode)""#;

/// Sends the data source's requests as Grafana does, through the rendered gateway to the rendered configuration.
#[tokio::test(flavor = "multi_thread")]
async fn a_trace_leads_each_person_to_the_lines_of_their_teams() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let (folder, address, front) = (folder.path(), own_address(), own_address());
    let secrets = folder.join("secrets");
    closed::secrets(&secrets, &["skald.logs.svc", &address.to_string(), &front.to_string()])?;
    let groups = ["shop", "mail"].map(|team| format!("- {{group: {team}, tenants: [{team}], rights: [query]}}\n"));
    let admins = "- {group: admins, tenants: ['*'], rights: [query]}\n";
    let users = secrets.join("users.yaml");
    fs::write(&users, fs::read_to_string(&users)? + &groups.concat() + admins)?;
    shell(folder, CREATE_KEY, "")?;

    let values = folder.join("teams.yaml");
    fs::write(&values, teams::values()?)?;
    let single = "mode=single,storage.backend=filesystem,dataSource.enabled=true";
    let keys = "config.auth.jwt.jwks_url=,config.auth.jwt.jwks_file=keys.json";
    let arguments = ["-f", values.to_str().context("a path")?, "--set", single, "--set", keys];
    let all = render(&arguments)?;
    let _skald = closed::start(&all, folder, address)?;
    let services = [("skald".to_owned(), format!("{address}:3100"))];
    let access = |token| Access { ca_file: Some(secrets.join("ca.crt")), token };
    let http = access(None).http()?.build()?;
    until("Skald is ready", async || {
        let response = http.get(format!("https://{address}:3100/ready")).send().await;
        Ok(response.is_ok_and(|response| response.status() == 200))
    })
    .await?;
    let gateway = Gateway::at(front, &services, &arguments, Some(&secrets)).await?;

    let trace = "4bf92f3577b34da6a3ce929d0e0e4736";
    for tenant in ["mail", "platform", "shop"] {
        let (urls, agent) = (vec![gateway.url.clone()], fs::read_to_string(secrets.join("agent.token"))?);
        let client = Client::with_access(urls.clone(), urls, tenant, access(Some(agent)))?;
        let lines = [Line { timestamp: now(), text: format!("trace_id={trace}") }];
        ensure!(client.push_once(&[("service_name", "checkout")], &lines).await?.0 == 204, "{tenant}");
    }

    let source = linked_source(&all)?;
    let header = source["jsonData"]["httpHeaderName1"].as_str().context("no header")?;
    let value = source["secureJsonData"]["httpHeaderValue1"].as_str().context("no value")?;
    let request = |path: &str, query: &str| {
        let url = reqwest::Url::parse_with_params(&format!("{}/loki/api/v1/{path}", gateway.url), [("query", query)]);
        url.map(|url| http.get(url).header(header, value))
    };
    let token = |groups: &[&str]| {
        let expiry = now() / 1_000_000_000 + 3600;
        let claims =
            json!({"iss": "https://id.example.com", "aud": "grafana", "sub": "ann", "exp": expiry, "groups": groups});
        shell(folder, SIGN, &claims.to_string())
    };
    let selector = r#"{service_name="checkout"}"#;
    let link = format!(
        r#"{selector} | label_format log_line_contains_trace_id=`{{{{ contains "{trace}" __line__ }}}}`
        | log_line_contains_trace_id="true" or trace_id="{trace}""#
    );
    for (groups, expected) in [
        (&["shop", "mail"][..], &["mail", "shop"][..]),
        (&["admins"], &["mail", "platform", "shop"]),
        (&["shop"], &["shop"]),
    ] {
        let token = token(groups)?;
        let response = request("query_range", &link)?.header("X-ID-Token", &token).send().await?;
        let answer: Value = serde_json::from_str(&response.error_for_status()?.text().await?)?;
        let streams = answer["data"]["result"].as_array().context("no result")?;
        let tenants = streams.iter().map(|stream| stream["stream"]["__tenant_id__"].as_str().unwrap_or_default());
        ensure!(BTreeSet::from_iter(tenants).iter().eq(expected), "{groups:?}: {answer}");
        // The data source's health check, and the query editor.
        for (path, query) in [("query", "vector(1)+vector(1)"), ("labels", selector), ("index/stats", selector)] {
            let status = request(path, query)?.header("X-ID-Token", &token).send().await?.status();
            ensure!(status == 200, "{groups:?}, {path}: {status}");
        }
    }
    ensure!(request("query_range", &link)?.send().await?.status() == 401, "without a token");
    let stranger = request("query_range", &link)?.header("X-ID-Token", token(&["guests"])?);
    ensure!(stranger.send().await?.status() == 403, "without a team");
    Ok(())
}
