//! The right that each route requires, deletes and rules of users with a selector, and the audit log.

use anyhow::{Context, Result, ensure};
use reqwest::Method;
use serde_json::{Value, json};
use skald_testkit::load::now;

use super::{Skald, answer, line_of, lines, token, until, user};

const RIGHTS: [&str; 5] = ["push", "query", "rules", "delete", "operate"];

#[tokio::test(flavor = "multi_thread")]
async fn every_route_refuses_those_without_its_right() -> Result<()> {
    let all_but = |lacking: &str| RIGHTS.into_iter().filter(|right| *right != lacking).collect::<Vec<_>>();
    let mut users = RIGHTS.map(|right| user(&format!("no-{right}"), &["t"], &all_but(right), &json!({}))).to_vec();
    users.extend(RIGHTS.map(|right| user(right, &["t"], &[right], &json!({}))));
    users.push(user("watcher", &["t"], &["metrics", "read_rules"], &json!({})));
    let skald = Skald::start(users, &[]).await?;
    let document: Value = serde_json::from_str(&skald.as_user("push", "").get("/openapi.json", &[]).await?.1)?;
    let mut checked = 0;
    for (path, item) in document["paths"].as_object().context("no paths")? {
        let (path, need) = (path.replace(['{', '}'], ""), item["x-needs"].as_str().context("no need")?);
        for method in ["get", "post", "put", "delete"].into_iter().filter(|method| item.get(method).is_some()) {
            let method: Method = method.to_uppercase().parse()?;
            let check = async |user: &str, tenant: &str, is_expected: &dyn Fn(u16) -> bool| {
                let (status, text) = skald.as_user(user, tenant).send(method.clone(), &path, &[], "").await?;
                ensure!(is_expected(status), "{method} {path} as {user:?} of {tenant:?}: {status} {text}");
                Ok(())
            };
            let passes = |status| !matches!(status, 401 | 403);
            // This server has no identity provider to name.
            let open = if path.starts_with("/.well-known/") { 404 } else { 200 };
            check("", "t", &|status| status == if need == "none" { open } else { 401 }).await?;
            match need {
                "none" | "login" => check("push", "", &passes).await?,
                "ruler" => check("admin", "t", &|status| status == 403).await?,
                "metrics" => check("no-operate", "t", &|status| status == 403).await?,
                right => check(&format!("no-{right}"), "t", &|status| status == 403).await?,
            }
            if RIGHTS[..4].contains(&need) {
                check(need, "", &passes).await?;
                check(need, "other", &|status| status == 403).await?;
                check(need, "t|other", &|status| status == 403).await?;
                check("admin", "t|other", &|status| status >= 400).await?;
            } else if need == "operate" && path != "/ingester/shutdown" && method == Method::GET {
                check(need, "", &passes).await?;
            }
            let may_watch = matches!(need, "none" | "login" | "metrics") || (need == "rules" && method == Method::GET);
            check("watcher", "t", &|status| passes(status) == may_watch).await?;
            checked += 1;
        }
    }
    ensure!(checked > 90, "{checked} operations");
    ensure!(skald.as_user("", "").get("/", &[]).await?.0 == 200, "the web UI needs no login");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn deletes_and_rules_stay_within_the_selector_and_are_logged() -> Result<()> {
    let users = vec![user("dev", &["t"], &RIGHTS[..4], &json!({"t": "{env=\"dev\"}"}))];
    let skald = Skald::start(users, &["-compactor.retention_enabled=true", "-log.level=debug"]).await?;
    let (admin, dev) = (skald.as_user("admin", "t"), skald.as_user("dev", ""));
    let time_ns = now() - 60_000_000_000;
    dev.push(&[line_of("dev", time_ns), line_of("prod", time_ns)]).await?;

    let (rules, everything) = ("/loki/api/v1/rules/ns", r#"sum by (env) (count_over_time({app="x"}[1h]))"#);
    let group =
        |name, expr| json!({"name": name, "interval": "1s", "rules": [{"alert": name, "expr": expr}]}).to_string();
    for (caller, name, expr, status) in [
        (&admin, "theirs", everything, 202),
        (&dev, "mine", everything, 202),
        (&dev, "theirs", everything, 403),
        (&dev, "outside", r#"rate({env="prod"}[1m])"#, 403),
    ] {
        let got = caller.send(Method::POST, rules, &[], &group(name, expr)).await?;
        ensure!(got.0 == status, "{name}: {got:?}");
    }
    let alerts = "/prometheus/api/v1/alerts";
    until("three alerts fire", async || Ok(admin.get(alerts, &[]).await?.1.matches("firing").count() == 3)).await?;
    for path in [alerts, "/prometheus/api/v1/rules", "/loki/api/v1/rules", rules] {
        let (_, text) = dev.get(path, &[]).await?;
        ensure!(text.contains("mine") && !text.contains("theirs") && !text.contains("prod"), "{path}: {text}");
    }
    for method in [Method::GET, Method::DELETE] {
        ensure!(dev.send(method, &format!("{rules}/theirs"), &[], "").await?.0 == 404, "another's group is found");
    }
    ensure!(dev.send(Method::DELETE, rules, &[], "").await?.0 == 202, "the own group is not removed");
    let (_, left) = admin.get(rules, &[]).await?;
    ensure!(left.contains("theirs") && !left.contains("mine"), "{left}");

    let (path, start) = ("/loki/api/v1/delete", (time_ns / 1_000_000_000 - 10).to_string());
    for (caller, query, status) in [(&admin, r#"{app="y"}"#, 204), (&dev, r#"{env="prod"}"#, 403), (&dev, "{}", 204)] {
        let got = caller.send(Method::POST, path, &[("query", query), ("start", &start)], "").await?;
        ensure!(got.0 == status, "{query}: {got:?}");
    }
    let own: Vec<Value> = serde_json::from_str(&dev.get(path, &[]).await?.1)?;
    ensure!(own.len() == 1 && own[0]["query"] == r#"{env="dev"}"#, "{own:?}");
    let all: Vec<Value> = serde_json::from_str(&admin.get(path, &[]).await?.1)?;
    let theirs = all.iter().find(|request| **request != own[0]).and_then(|request| request["request_id"].as_str());
    let cancelled = dev.send(Method::DELETE, path, &[("request_id", theirs.context("a request")?)], "").await?;
    ensure!(cancelled.0 == 404, "{cancelled:?}");
    until("only the user's line is deleted", async || {
        let form = admin.request(Method::POST, "/loki/api/v1/query_range", &[])?.body(r#"query={app="x"}"#);
        let (_, text) = answer(form.header("content-type", "application/x-www-form-urlencoded")).await?;
        Ok(lines(&serde_json::from_str::<Value>(&text)?["data"]["result"]) == ["of prod"])
    })
    .await?;

    let wrong = skald.as_user("", "").request(Method::GET, path, &[])?.basic_auth("dev", Some(token("a mistake")));
    ensure!(answer(wrong).await?.0 == 401, "a wrong password passes");
    let expected: [&[&str]; 6] = [
        &["user=dev tenant=t login=token ", "group=mine rules=", "count_over_time", "status=202"],
        &["user=dev ", "path=/prometheus/api/v1/alerts "],
        &["user=admin tenant=t ", "path=/loki/api/v1/query_range ", r#"query="{app=\"x\"}""#, " ms=", "status=200"],
        &["user=dev tenant=t ", "method=POST path=/loki/api/v1/delete ", &format!("start={start} "), "status=403"],
        &["user=(ruler) tenant=t ", "count_over_time", " bytes="],
        &["login failed", "wrong name or password"],
    ];
    let is_logged = |parts: &&[&str]| skald.log().lines().any(|line| parts.iter().all(|part| line.contains(part)));
    until("all is logged", async || Ok(expected.iter().all(is_logged))).await.with_context(|| skald.log())?;
    let shown = [skald.log(), admin.get("/config", &[]).await?.1, admin.get("/metrics", &[]).await?.1].concat();
    ensure!(!shown.contains(&token("")) && !shown.contains("sha256:"), "a secret is shown");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn mutes_and_versions_stay_within_the_selector_and_are_logged() -> Result<()> {
    let webhook = std::net::TcpListener::bind("127.0.0.1:0")?;
    let users = vec![user("dev", &["t"], &["rules"], &json!({"t": "{env=\"dev\"}"}))];
    let skald = Skald::start(users, &[&format!("-ruler.webhook_url=http://{}", webhook.local_addr()?)]).await?;
    let (admin, dev) = (skald.as_user("admin", "t"), skald.as_user("dev", ""));
    let group = |name| json!({"name": name, "rules": [{"alert": "A", "expr": r#"rate({app="x"}[1m])"#}]}).to_string();
    let mute = |duration| [("alert", "A"), ("duration", duration)];
    for (caller, method, path, params, body, status) in [
        (&admin, Method::POST, "", &[][..], group("theirs"), 202),
        (&dev, Method::POST, "", &[("version", "none")], group("mine"), 202),
        (&dev, Method::POST, "", &[("version", "1")], group("theirs"), 403),
        (&dev, Method::DELETE, "/theirs", &[("version", "1")], String::new(), 404),
        (&admin, Method::POST, "/theirs/mute", &mute("1h"), String::new(), 200),
        (&dev, Method::POST, "/theirs/mute", &mute("0"), String::new(), 404),
        (&dev, Method::POST, "/theirs/mute", &mute("2h"), String::new(), 404),
        (&dev, Method::POST, "/mine/mute", &mute("2h"), String::new(), 200),
    ] {
        let got = caller.send(method, &format!("/loki/api/v1/rules/ns{path}"), params, &body).await?;
        ensure!(got.0 == status, "{path} {params:?}: {got:?}");
    }
    for (caller, expect) in [(&admin, &["dev", "admin"][..]), (&dev, &["dev"])] {
        let listing: Value = serde_json::from_str(&caller.get("/prometheus/api/v1/rules", &[]).await?.1)?;
        let groups = listing["data"]["groups"].as_array().context("no groups")?;
        ensure!(groups.iter().map(|group| &group["rules"][0]["mute"]["by"]).eq(expect), "{listing}");
    }
    let parts = ["user=dev ", "/ns/mine/mute ", "alert=A duration=2h", "status=200"];
    let is_logged = || skald.log().lines().any(|line| parts.iter().all(|part| line.contains(part)));
    until("the mute is logged", async || Ok(is_logged())).await.with_context(|| skald.log())
}

#[tokio::test(flavor = "multi_thread")]
async fn only_a_user_without_a_selector_sees_how_many_messages_wait() -> Result<()> {
    // It never answers.
    let webhook = std::net::TcpListener::bind("127.0.0.1:0")?;
    let users = vec![user("dev", &["t"], &["rules"], &json!({"t": "{env=\"dev\"}"}))];
    let skald = Skald::start(users, &[&format!("-ruler.webhook_url=http://{}", webhook.local_addr()?)]).await?;
    let (admin, dev) = (skald.as_user("admin", "t"), skald.as_user("dev", ""));
    let group = json!({"name": "g", "interval": "1s", "rules": [{"alert": "A", "expr": "vector(1)"}]}).to_string();
    ensure!(admin.send(Method::POST, "/loki/api/v1/rules/ns", &[], &group).await?.0 == 202);
    let delivery = async |caller: &super::Caller| {
        let listing: Value = serde_json::from_str(&caller.get("/prometheus/api/v1/rules", &[]).await?.1)?;
        anyhow::Ok(listing["data"]["deliveries"][0].clone())
    };
    until("a message waits", async || Ok(delivery(&admin).await?["waiting"] == 1)).await?;
    let shown = delivery(&dev).await?;
    ensure!(shown["receiver"] == "webhook" && shown.get("waiting").is_none(), "{shown}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn operators_may_have_a_port_of_their_own() -> Result<()> {
    let skald = Skald::start(Vec::new(), &["-server.admin_listen_port=3101"]).await?;
    let operators = skald.url.replace(":3100", ":3101");
    // User, path, and expected status on the HTTP port and on the admin port.
    for (user, path, expect) in [
        ("", "/ready", [200, 200]),
        ("admin", "/metrics", [404, 200]),
        ("", "/metrics", [404, 401]),
        ("admin", "/flush", [404, 204]),
        ("admin", "/loki/api/v1/labels", [200, 404]),
        ("admin", "/loki/api/v1/whoami", [200, 200]),
        ("", "/", [200, 401]),
    ] {
        for (url, expect) in [&skald.url, &operators].into_iter().zip(expect) {
            let got = super::Caller::new(url, user, "t").get(path, &[]).await?;
            ensure!(got.0 == expect, "{url}{path} as {user:?}: {got:?}");
        }
    }
    Ok(())
}
