//! The page on a server with users.

use anyhow::{Result, ensure};
use skald_access::TokenHash;
use skald_page_tests::{Browser, Skald};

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
