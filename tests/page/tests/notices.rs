//! What the page says about the server's start, and about lines that were lost.

use anyhow::{Result, ensure};
use skald_page_tests::{Browser, Skald, client};
use skald_testkit::cluster::{Binaries, workspace_root};

#[tokio::test(flavor = "multi_thread")]
async fn a_first_file_lokis_data_and_a_short_period_are_explained() -> Result<()> {
    let volume = tempfile::tempdir()?;
    let (file, index) = (volume.path().join("loki.yaml"), volume.path().join("chunks/index"));
    std::fs::create_dir(volume.path().join("chunks"))?;
    std::os::unix::fs::symlink(workspace_root().join("docs/example-loki/chunks/index"), &index)?;
    let schema = "schema_config: {configs: [{object_store: filesystem}]}";
    std::fs::write(&file, format!("{schema}\ncommon: {{path_prefix: {}}}", volume.path().display()))?;
    let overrides = volume.path().join("overrides.yaml");
    std::fs::write(&overrides, "overrides: {fake: {retention_period: 12h}}")?;
    let server = Skald::start(&[
        &format!("-config.file={}", file.display()),
        &format!("-runtime_config.file={}", overrides.display()),
        "-compactor.retention_enabled=true",
    ])
    .await?;

    let browser = Browser::start(1280, 900).await?;
    browser.open(&server.url()).await?;
    browser.shows("#notice", "belong to the tenant fake").await?;
    browser.shows("#notice code", "auth_enabled: false").await?;
    browser.write("fake").await?;
    browser.click("#notice button", "Apply").await?;
    browser.shows("#warning", "retention_period is 12h, less than a day").await?;
    let command = format!("skaldctl import loki --config {0} --config.file {0}", file.display());
    browser.shows(".finding pre", &command).await?;

    // New lines do not hide the notice, and the removal of the files ends it.
    server.push_as("fake", &[("app", "a")], &[(0, "new")]).await?;
    browser.shows("h2", "Browse by label").await?;
    browser.shows(".finding pre", &command).await?;
    std::fs::remove_file(index)?;
    browser.open(&server.url()).await?;
    browser.shows("h2", "Browse by label").await?;
    ensure!(browser.value("document.querySelectorAll('.finding').length").await? == 0, "the notice stays");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn warnings_of_queries_show_above_the_result() -> Result<()> {
    let bucket = tempfile::tempdir()?;
    let setting = format!("-storage_config.filesystem.directory={}", bucket.path().display());
    let mut server = Skald::start(&["-auth.enabled=false", &setting]).await?;
    server.push(&[("app", "a")], &[(0, "lost")]).await?;
    client().post(format!("{}/flush/tenant", server.url())).send().await?.error_for_status()?;
    server.kill().await?;
    std::fs::remove_dir_all(bucket.path().join("objects/log"))?;
    server.restart().await?;
    server.push(&[("app", "a")], &[(0, "level=info kept")]).await?;
    let config = bucket.path().join("skald.yaml");
    std::fs::write(&config, format!("storage_config: {{filesystem: {{directory: {}}}}}", bucket.path().display()))?;
    let mut repair = tokio::process::Command::new(Binaries::locate()?.all_in_one().with_file_name("skaldctl"));
    let repaired = repair.args(["bucket", "repair", "--apply", "--config.file"]).arg(config).output().await?;
    ensure!(repaired.status.success(), "{repaired:?}");
    client().post(format!("{}/compactor/run", server.url())).send().await?.error_for_status()?;

    let browser = Browser::start(1280, 900).await?;
    browser.open(&server.url()).await?;
    browser.search(r#"{app="a"}"#).await?;
    browser.shows("#lines", "kept").await?;
    browser.shows("#query-warnings", "Warning: the result may lack lines").await?;
    browser.shows("#fields", "In the whole time range").await?;
    browser.search(r#"{app="a"} | fields != "x""#).await?;
    browser.shows("#query-warnings", "| fields").await?;
    Ok(())
}
