//! The page on a server with users.

use anyhow::{Result, ensure};
use skald_access::TokenHash;
use skald_page_tests::{Browser, Key, Skald};

#[tokio::test(flavor = "multi_thread")]
async fn a_user_chooses_among_own_tenants() -> Result<()> {
    let mut server = Skald::start(&["-auth_enabled=true"]).await?;
    for tenant in ["shop", "mail", "bank"] {
        server.push_as(tenant, &[("app", "a")], &[(0, &format!("of {tenant}"))]).await?;
    }
    let file = tempfile::NamedTempFile::new()?;
    let entry =
        format!("name: <b>al, tokens: ['{}'], tenants: [shop, mail], rights: [query]", TokenHash::of(b"secret"));
    std::fs::write(&file, format!("users: [{{{entry}}}]"))?;
    server.kill().await?;
    server.set(&format!("-auth.users_file={}", file.path().display()));
    server.restart().await?;

    let browser = Browser::start(1280, 900).await?;
    // The browser caches URL credentials like those from its login dialog. Also store another user's tenant.
    browser.open(&format!("{}/loki/api/v1/whoami", server.url().replace("://", "://%3Cb%3Eal:secret@"))).await?;
    browser.value("localStorage.setItem('skald.tenant', 'bank')").await?;
    browser.open(&format!("{}/?query={{app%3D\"a\"}}", server.url())).await?;
    browser.shows("#notice", "Select a tenant").await?;
    let texts = |css: &str| format!("[...document.querySelectorAll('{css}')].map((e) => e.textContent).join()");
    ensure!(browser.value(&texts("#notice button")).await? == "mail,shop", "other tenants are offered");
    browser.click("#notice button", "shop").await?;
    browser.shows("#lines .text", "of shop").await?;

    browser.click("#more", "").await?;
    browser.shows("#user", "Logged in as <b>al").await?;
    ensure!(browser.value(&texts("#org option")).await? == "mail,shop", "other tenants are offered");
    browser.value("document.getElementById('org').value = 'mail'").await?;
    browser.click(".ends button", "Apply").await?;
    browser.shows("#lines .text", "of mail").await
}

/// Sets `window.isTailOpen` once the server has accepted a live tail.
const WATCH_TAIL: &str = "const real = fetch; window.fetch = (url, options) => real(url, options).then((answer) => {
    window.isTailOpen ||= answer.ok && String(url).includes('/tail');
    return answer;
});";

#[tokio::test(flavor = "multi_thread")]
async fn no_user_sees_the_lines_of_another_tenant_or_the_history_of_another_user() -> Result<()> {
    let mut server = Skald::start(&["-auth_enabled=true"]).await?;
    server.push_as("mail", &[("app", "a")], &[(0, "of mail")]).await?;
    let saving = skald_page_tests::client().post(format!("{}/loki/api/v1/searches/All", server.url()));
    saving.header("x-scope-orgid", "mail").body("{app=`a`}").send().await?.error_for_status()?;
    let file = tempfile::NamedTempFile::new()?;
    let write_users = |names: &[&str]| {
        let entry = |name: &&str| {
            let token = TokenHash::of(name.as_bytes());
            format!("{{name: {name}, tokens: ['{token}'], tenants: [mail], rights: [query, operate]}}")
        };
        std::fs::write(&file, format!("users: [{}]", Vec::from_iter(names.iter().map(entry)).join(", ")))
    };
    write_users(&["ann", "renewed"])?;
    server.kill().await?;
    server.set(&format!("-auth.users_file={}", file.path().display()));
    server.restart().await?;
    let browser = Browser::start(1280, 900).await?;
    let log_in = async |name: &str| {
        let headers = serde_json::json!({"headers": {"Authorization": format!("Bearer {name}")}});
        browser.devtools("Network.enable", serde_json::json!({})).await?;
        browser.devtools("Network.setExtraHTTPHeaders", headers).await
    };
    log_in("ann").await?;
    let search = format!("{}/?query={{app=`a`}}", server.url());

    for (tenant, expect) in [("shop", "You have no access to shop"), ("日本", "“日本” is no tenant")] {
        browser.open(&format!("{search}&tenant={tenant}")).await?;
        browser.shows("#notice", expect).await?;
        let traces = "document.body.innerText.includes('of mail') || 'skald.tenant' in localStorage";
        ensure!(browser.value(traces).await? == false, "{tenant} falls back, or is stored");
    }
    browser.value(r#"localStorage.setItem('skald.history.mail', '[{"query": "of nobody"}]')"#).await?;
    browser.search("{app=`a`} |= `of`").await?;
    // A reload would otherwise show the user's own tenant.
    browser.until("location.search.includes('%60of%60') && location.search.includes('tenant=')").await?;
    browser.click("#notice button", "mail").await?;
    browser.shows("#lines", "of mail").await?;
    browser.run("history.back()").await?;
    browser.click("#notice button", "mail").await?;
    browser.shows("#lines", "of mail").await?;
    browser.click("#recent", "").await?;
    browser.shows(".past", "{app=`a`}").await?;
    ensure!(browser.value("JSON.stringify(localStorage).includes('of nobody')").await? == false, "it has no owner");
    browser.press(Key::Escape).await?;
    browser.click("#save", "").await?;
    browser.shows(".naming", "Saving needs the permission rules").await?;
    browser.press(Key::Escape).await?;

    browser.run(WATCH_TAIL).await?;
    browser.click("#live", "").await?;
    browser.until("window.isTailOpen").await?;
    // A proxy renews the login, and then the one of the open tail ends.
    log_in("renewed").await?;
    browser.run("window.isTailOpen = false").await?;
    write_users(&["renewed"])?;
    browser.until("window.isTailOpen").await?;
    write_users(&["bob"])?;
    browser.shows("#notice", "access has ended").await?;

    log_in("bob").await?;
    browser.open(&server.url()).await?;
    browser.shows("#saved", "All").await?;
    ensure!(browser.value("document.querySelector('#saved .do')").await?.is_null(), "Delete is offered");
    browser.click("#recent", "").await?;
    browser.shows(".panel", "No searches yet").await?;

    std::fs::write(&file, "users: [{name")?;
    browser
        .until("fetch('status').then((it) => it.text()).then((text) => text.includes('(auth.users_file; '))")
        .await?;
    browser.open(&format!("{}/ring", server.url())).await?;
    browser.click("summary", "Forget").await?;
    browser.shows("details", "Do so only if it will not return").await
}
