//! The chart publishes nothing without a login, and accepts no login that its pods would fail on.

use anyhow::{Context, Result, ensure};
use skald_deploy_tests::chart::{find, render};

const CLOSED: &str = "closed.enabled=true,closed.secret=users,closed.tlsSecret=mine";

#[test]
fn nothing_is_published_without_a_login() -> Result<()> {
    let ways = [
        ("ingress.enabled=true", "ingress.enabled"),
        ("route.enabled=true,route.parentRefs[0].name=edge", "route.enabled"),
        ("gateway.serviceType=LoadBalancer", "gateway.serviceType"),
        ("gateway.serviceType=NodePort", "gateway.serviceType"),
    ];
    let refused = |way: &str, login: &str, key: &str| {
        let error = render(&["--set", way, "--set", login]).err().with_context(|| format!("{way} with {login}"))?;
        let text = error.to_string();
        ensure!(text.contains(&format!("{key} lets anyone")) && text.contains("set allowWithoutLogin"), "{text}");
        Ok(())
    };
    for (way, key) in ways {
        refused(way, "", key)?;
    }
    for seeming_login in [
        "gateway.basicAuthSecret=users,gateway.enabled=false".to_owned(),
        format!("{CLOSED},closed.transition=accept"),
        format!("{CLOSED},closed.transition=send"),
        format!("{CLOSED},config.auth.users_file="),
    ] {
        refused(ways[0].0, &seeming_login, ways[0].1)?;
    }
    let all_ways = ways.map(|(way, _)| way).join(",");
    for login in [CLOSED, "gateway.basicAuthSecret=users", "allowWithoutLogin=true"] {
        let all = render(&["--set", &all_ways, "--set", login]).context(login)?;
        find(&all, "Ingress", "skald")?;
        find(&all, "HTTPRoute", "skald")?;
        ensure!(find(&all, "Service", "skald-gateway")?.text("/spec/type") == "NodePort", "{login}");
    }
    Ok(())
}

#[test]
fn network_policies_let_no_pod_bypass_the_login_of_the_gateway() -> Result<()> {
    const PEERS: &str = "networkPolicy.httpFrom[0].podSelector.matchLabels.app=prometheus";
    let production = ["-f", "deploy/helm/skald/values-production-s3.yaml"];
    let modes = ["microservices", "replicated", "growing", "single"];
    let modes = modes.map(|mode| format!("networkPolicy.enabled=true,allowWithoutLogin=true,mode={mode}"));
    for values in modes.iter().map(|mode| ["--set", mode]).chain([production]) {
        let with =
            |more: &str| render(&[&values[..], &["--set", "gateway.basicAuthSecret=users", "--set", more]].concat());
        let error = with("").err().with_context(|| format!("{values:?} is accepted"))?;
        ensure!(error.to_string().contains("gateway.basicAuthSecret needs networkPolicy.httpFrom"), "{error}");

        let all = with(PEERS)?;
        let policies = all.iter().filter(|object| object.kind() == "NetworkPolicy");
        let open = policies.filter(|it| it.list("/spec/ingress").iter().any(|rule| rule["from"].is_null()));
        ensure!(open.map(|policy| policy.name()).eq(["skald-gateway"]), "{values:?}");
    }
    Ok(())
}

/// Syslog has no login, and a gateway that is off has no Service.
#[test]
fn other_services_need_no_login() -> Result<()> {
    let syslog = "config.syslog.listeners[0].listen_address=:1514,syslog.serviceType=LoadBalancer";
    let all = render(&["--set", syslog, "--set", "gateway.enabled=false,gateway.serviceType=LoadBalancer"])?;
    let external = all.iter().filter(|object| object.text("/spec/type") == "LoadBalancer");
    ensure!(external.map(|service| service.name()).eq(["skald-syslog"]));
    Ok(())
}

#[test]
fn users_and_tls_need_closed() -> Result<()> {
    for (values, key) in [
        ("config.auth.users_file=/users.yaml", "config.auth"),
        ("config.auth.jwt.issuer=https://id.example,mode=single", "config.auth"),
        ("config.server.http_tls_config.cert_file=/tls.crt", "config.server.http_tls_config"),
        ("defaults.extraArgs={-auth.users_file=/users.yaml}", "-auth.users_file"),
        ("components.querier.extraArgs={--auth.jwt.issuer=a}", "--auth.jwt.issuer"),
        ("defaults.extraArgs={-server.http-tls-cert-path=/tls.crt}", "-server.http-tls-cert-path"),
    ] {
        let error = render(&["--set", values]).err().with_context(|| format!("{values} is accepted"))?;
        ensure!(error.to_string().contains(&format!("{key} needs closed.enabled")), "{error}");
        render(&["--set", values, "--set", CLOSED]).context(values)?;
    }
    Ok(())
}
