//! The values of docs/teams.md: a pipeline and a data source for each tenant, and the gateway's routes for operators.

use anyhow::{Context, Result, ensure};
use regex::Regex;
use serde_json::{Value, json};
use skald_deploy_tests::{
    chart::{Object, find, render},
    read,
};

use crate::platform::{example, render_with};

const GUIDE: &str = "docs/teams.md";
const CLOSED: &str = "closed.enabled=true,closed.secret=users,closed.tlsSecret=mine";

/// The reader's `teams.yaml`, with single sign-on.
pub(crate) fn values() -> Result<String> {
    Ok(example(GUIDE, "Map namespaces to tenants")? + &example(GUIDE, "Add single sign-on")?)
}

pub(crate) fn render_guide(arguments: &[&str]) -> Result<Vec<Object>> {
    render_with(&values()?, &[&["-f", "deploy/helm/skald/values-replicated.yaml"], arguments].concat())
}

pub(crate) fn file(all: &[Object], map: &str, name: &str) -> Result<Value> {
    Ok(yaml_serde::from_str(find(all, "ConfigMap", map)?.text(&format!("/data/{name}")))?)
}

/// Returns whether one of the collector's `patterns` matches `path`.
fn matches(patterns: &Value, path: &str) -> Result<bool> {
    let patterns = patterns.as_array().context("no patterns")?.iter().filter_map(Value::as_str);
    let regexes = Vec::from_iter(patterns.map(|pattern| pattern.replace('.', r"\.").replace('*', "[^/]*")));
    Ok(Regex::new(&format!("^(?:{})$", regexes.join("|")))?.is_match(path))
}

/// Returns the tenant of each pipeline that reads `path`.
fn tenants_of<'a>(config: &'a Value, path: &str) -> Result<Vec<&'a str>> {
    let mut tenants = Vec::new();
    for pipeline in config["service"]["pipelines"].as_object().context("no pipelines")?.values() {
        let component = |kind: &str| match pipeline[kind].as_array().map(Vec::as_slice) {
            Some([Value::String(name)]) => Ok(&config[kind][name]),
            _ => Err(anyhow::anyhow!("not one of {kind}: {pipeline}")),
        };
        let (receiver, exporter) = (component("receivers")?, component("exporters")?);
        if matches(&receiver["include"], path)? && !matches(&receiver["exclude"], path)? {
            tenants.push(exporter["headers"]["X-Scope-OrgID"].as_str().context("no tenant")?);
        }
    }
    Ok(tenants)
}

#[test]
fn each_file_has_one_reader() -> Result<()> {
    let all = render_guide(&["--set", "collector.tenants.observers={logs}"])?;
    let config = file(&all, "skald-collector", "collector.yaml")?;
    for (file, expected) in [
        ("shop_cart-0_1/cart/0.log", &["shop"][..]),
        ("shop_cart-0_1/cart/0.log.20260131-101500", &["shop"]),
        ("shop_cart-0_1/cart/0.log.20260131-101500.gz", &[]),
        ("shop-staging_cart-0_1/cart/0.log", &["shop"]),
        ("mail_shop_1/shop/0.log", &["mail"]),
        ("shopping_cart-0_1/cart/0.log", &["platform"]),
        ("workshop_shop_1/cart/0.log.20260131-101500", &["platform"]),
        ("logs_skald-all-0_1/skald/0.log", &["observers"]),
        ("logs_skald-collector-x2k9p_1/skald-collector/0.log", &[]),
    ] {
        let tenants = tenants_of(&config, &format!("/var/log/pods/{file}"))?;
        ensure!(tenants == expected, "{file}: {tenants:?}");
    }
    // Positions and queues are stored under these names.
    let rest = &config["service"]["pipelines"]["logs"];
    ensure!(rest["receivers"] == json!(["file_log"]) && rest["exporters"] == json!(["otlp_http"]), "{rest}");
    Ok(())
}

#[test]
fn each_tenant_has_the_collectors_settings_and_may_have_its_own() -> Result<()> {
    let settings = json!({
        "receivers": {"file_log": {"exclude": ["/var/log/pods/*/istio-proxy/*"]}},
        "exporters": {"otlp_http": {"timeout": "7s"}, "otlp_http/mail": {"sending_queue": {"queue_size": 9_000_000}}},
    });
    let all = render_guide(&["--set-json", &format!("collector.config={settings}")])?;
    let config = file(&all, "skald-collector", "collector.yaml")?;
    ensure!(tenants_of(&config, "/var/log/pods/mail_a_1/istio-proxy/0.log")?.is_empty());
    ensure!(tenants_of(&config, "/var/log/pods/mail_a_1/a/0.log")? == ["mail"]);
    let mut expected = config["exporters"]["otlp_http"].clone();
    ensure!(expected["timeout"] == "7s" && expected["sending_queue"]["queue_size"] == 1 << 30, "{expected}");
    expected["headers"]["X-Scope-OrgID"] = json!("shop");
    ensure!(config["exporters"]["otlp_http/shop"] == expected, "{config}");
    expected["headers"]["X-Scope-OrgID"] = json!("mail");
    expected["sending_queue"]["queue_size"] = json!(9_000_000);
    ensure!(config["exporters"]["otlp_http/mail"] == expected, "{config}");
    ensure!(config["receivers"]["file_log/mail"]["operators"] == config["receivers"]["file_log"]["operators"]);
    Ok(())
}

#[test]
fn wrong_tenants_are_refused() -> Result<()> {
    for (set, reason) in [
        ("collector.tenants.a={mail}", "lists the namespace mail twice, for a and mail"),
        ("collector.tenants.a={b,b}", "lists the namespace b twice"),
        ("collector.tenants.a={shop-*}", "collector.tenants.a.0"),
        ("collector.tenants.a|b={c}", "a|b"),
        ("authEnabled=false,dataSource.enabled=false", "collector.tenants needs authEnabled"),
        ("dataSource.config.jsonData.httpHeaderName1=Authorization", "use httpHeaderName2"),
    ] {
        let error = render_guide(&["--set", set]).err().with_context(|| format!("{set} is accepted"))?;
        ensure!(error.to_string().contains(reason), "{set}: {error}");
    }
    Ok(())
}

#[test]
fn each_tenant_has_a_data_source() -> Result<()> {
    let more = "collector.tenants.platform={logs},collector.tenants.a!={a},collector.tenants.all={b}";
    let more = format!("{more},dataSource.config.isDefault=true");
    let provisioned = file(&render_guide(&["--set", &more])?, "skald-data-source", "skald.yaml")?;
    let sources = provisioned["datasources"].as_array().context("no data sources")?;
    let tenants = Vec::from_iter(sources.iter().map(|source| &source["secureJsonData"]["httpHeaderValue1"]));
    ensure!(tenants == ["platform", "a!", "all", "mail", "search", "shop", "*"], "{tenants:?}");
    let valid_uid = Regex::new("^[-_A-Za-z0-9]{1,40}$")?;
    for (number, source) in sources.iter().enumerate() {
        ensure!(source["jsonData"]["oauthPassThru"] == true && source["secureJsonData"]["tlsCACert"].is_string());
        ensure!(valid_uid.is_match(source["uid"].as_str().unwrap_or_default()), "{source}");
        ensure!((source["isDefault"] == true) == (number == 0), "{source}");
        let is_other = |other: &Value| other["uid"] != source["uid"] && other["name"] != source["name"];
        ensure!(sources[..number].iter().all(is_other), "{source}");
    }
    Ok(())
}

#[test]
fn alerts_name_their_tenant_only_with_the_guides_values() -> Result<()> {
    let values = example(GUIDE, "Keep the teams' alerts apart")?;
    let steps = json!([{"source_labels": ["__tenant_id__"], "target_label": "skald_tenant"}]);
    for mode in ["mode=single", "mode=replicated", "mode=microservices"] {
        for (values, expected) in [(values.as_str(), &steps), ("{}", &Value::Null)] {
            let config = file(&render_with(values, &["--set", mode])?, "skald", "config.yaml")?;
            ensure!(config["ruler"]["alert_relabel_configs"] == *expected, "{mode}: {config}");
        }
    }
    Ok(())
}

/// Skald 1.3 rejects the key `defaults`. A change of the checksum would restart the pods.
#[test]
fn default_limits_are_rendered_only_if_set_and_restart_nothing() -> Result<()> {
    let (plain, limited) = (render(&[])?, render(&["--set", "defaultLimits.ingestion_rate_mb=8"])?);
    ensure!(file(&plain, "skald-overrides", "overrides.yaml")? == json!({"overrides": {}}));
    let expected = json!({"defaults": {"ingestion_rate_mb": 8}, "overrides": {}});
    ensure!(file(&limited, "skald-overrides", "overrides.yaml")? == expected);
    ensure!(plain.iter().filter_map(Object::pod).eq(limited.iter().filter_map(Object::pod)));
    Ok(())
}

#[test]
fn slow_queries_are_logged_in_every_mode() -> Result<()> {
    for mode in ["mode=single", "mode=replicated", "mode=microservices"] {
        let config = file(&render(&["--set", mode])?, "skald", "config.yaml")?;
        ensure!(config["frontend"]["log_queries_longer_than"] == "10s", "{mode}");
    }
    Ok(())
}

/// Returns the Service of each location of the gateway for exactly `path`.
fn services_of(all: &[Object], path: &str) -> Result<Vec<String>> {
    let config = find(all, "ConfigMap", "skald-gateway")?.text("/data/nginx.conf");
    let start = format!("location = {path} {{");
    let services = config.split(&start).skip(1).filter_map(|rest| rest.split_once("://")?.1.split_once(';'));
    Ok(services.map(|(service, _)| service.to_owned()).collect())
}

#[test]
fn operators_have_routes_only_at_the_gateway_and_only_with_users() -> Result<()> {
    let published = "ingress.enabled=true,route.enabled=true,route.parentRefs[0].name=edge";
    for (values, frontend, compactor) in [
        ("mode=microservices", "skald-query-frontend", "skald-compactor"),
        ("components.queryFrontend.pages={/,/queries}", "skald-query-frontend", "skald-compactor"),
        ("mode=growing", "skald-all", "skald-all"),
        ("mode=single", "skald", "skald"),
    ] {
        let all = render(&["--set", CLOSED, "--set", published, "--set", values])?;
        for (path, service) in [("/queries", frontend), ("/tenants/usage", frontend), ("/compactor/run", compactor)] {
            ensure!(services_of(&all, path)? == [service], "{values}: {path}");
            for (kind, name) in [("Ingress", "skald"), ("HTTPRoute", "skald")] {
                ensure!(!find(&all, kind, name)?.0.to_string().contains(path), "{values}: the {kind} has {path}");
            }
        }
        ensure!(services_of(&all, "/ruler/ring")?.len() == 1, "{values}");
    }
    for without_users in [
        String::new(),
        "gateway.basicAuthSecret=users".to_owned(),
        format!("{CLOSED},closed.transition=send"),
        format!("{CLOSED},closed.transition=send,config.auth.users_file=/users.yaml,gateway.basicAuthSecret=users"),
        format!("{CLOSED},config.auth.users_file="),
    ] {
        let all = render(&["--set", &without_users])?;
        for path in ["/queries", "/tenants/usage", "/config", "/compactor/run"] {
            ensure!(services_of(&all, path)?.is_empty(), "{without_users}: {path}");
        }
        let config = find(&all, "ConfigMap", "skald-gateway")?.text("/data/nginx.conf");
        ensure!(config.contains("location = /ring {\n      limit_except GET"), "{without_users}: anyone can forget");
    }
    Ok(())
}

/// Lines that continue a stack trace, and lines that only resemble them.
const LINES: [(&str, bool); 24] = [
    ("\tat com.shop.Cart.add(Cart.java:12)", true),
    ("\t... 12 more", true),
    ("Caused by: java.io.IOException: closed", true),
    ("  Detail: Key (id)=(7) already exists.", true),
    ("  File \"/app/cart.py\", line 3, in add", true),
    ("    ~~~^^^^^^", true),
    ("  [Previous line repeated 996 more times]", true),
    ("During handling of the above exception, another exception occurred:", true),
    ("", true),
    ("[signal SIGSEGV: segmentation violation code=0x1 addr=0x0 pc=0x47b0b1]", true),
    ("goroutine 1 [running]:", true),
    ("main.main()", true),
    ("net/http.(*conn).serve(0xc000132000, {0x6f3a48, 0xc00007e1e0})", true),
    ("main.add(...)", true),
    ("created by net/http.(*Server).Serve in goroutine 1", true),
    ("Traceback (most recent call last):", false),
    ("java.lang.IllegalStateException: empty", false),
    ("panic: runtime error: index out of range", false),
    (" INFO cart: started", false),
    ("  User Load (0.3ms)  SELECT 1", false),
    ("client.connect(db)", false),
    ("created by ann", false),
    ("goroutine 7 has finished", false),
    ("{\"msg\":\"f()\"}", false),
];

#[test]
fn agents_know_the_lines_that_continue_a_trace() -> Result<()> {
    for (path, before) in [
        ("deploy/helm/skald/files/collector.yaml", "EXPR(body matches `"),
        ("deploy/minikube/alloy.yaml", "get a mark.\n        stage.replace {\n          expression = `"),
    ] {
        let text = read(path)?;
        let (pattern, _) = text.split_once(before).and_then(|(_, rest)| rest.split_once('`')).context(path)?;
        let pattern = Regex::new(pattern)?;
        for (line, continues) in LINES {
            ensure!(pattern.is_match(line) == continues, "{path}: {line:?}");
        }
    }
    Ok(())
}
