//! Tests of `-verify-config`: the files in `config/` are valid, and errors name their cause.

use std::process::{Command, Output};

use anyhow::{Context, Result, ensure};

fn verify(arguments: &[&str]) -> Result<Output> {
    let root = concat!(env!("CARGO_MANIFEST_DIR"), "/../../..");
    let mut command = Command::new(env!("CARGO_BIN_EXE_skald"));
    command.args(arguments).args(["-config.expand-env", "-verify-config"]).current_dir(root);
    command.output().context("running skald")
}

#[test]
fn files_in_the_repository_are_valid() -> Result<()> {
    for arguments in [
        &["-config.file=config/single.yaml"][..],
        &["--config.file", "config/cluster.yaml"],
        &["-config.file=config/single.yaml", "-runtime_config.file=config/overrides.yaml"],
        &[],
    ] {
        let output = verify(arguments)?;
        ensure!(output.status.success(), "{arguments:?}: {}", String::from_utf8_lossy(&output.stderr));
        ensure!(String::from_utf8_lossy(&output.stdout).contains("config is valid"), "{arguments:?}: says nothing");
    }
    Ok(())
}

#[test]
fn mistakes_are_named() -> Result<()> {
    let folder = tempfile::tempdir().context("a folder")?;
    let file = |name: &str, text: &str| -> Result<String> {
        let path = folder.path().join(name);
        std::fs::write(&path, text).context("a file")?;
        Ok(path.display().to_string())
    };
    let misspelt = file("a.yaml", "server:\n  http_listen_prot: 3100\n")?;
    let both = file("c.yaml", "target: []\nruler: {sharding_algo: by-rule}\n")?;
    let limits = file("b.yaml", "overrides:\n  t:\n    ingestion_rate: 4\n")?;
    let users = file("d.yaml", "users: [{name: a, password: plain, rights: [operate]}]")?;
    for (arguments, part) in [
        (vec![format!("-config.file={misspelt}")], "line 2: unknown key 'server.http_listen_prot'"),
        (vec![format!("-config.file={both}")], "warning: "),
        (vec![format!("-config.file={both}")], "line 1: target names no role"),
        (vec![format!("-runtime_config.file={limits}")], "ingestion_rate"),
        (vec!["-runtime_config.file=/nowhere.yaml".to_owned()], "/nowhere.yaml"),
        (
            vec![format!("-auth.users_file={users}")],
            "auth.users_file: user \"a\": password: it is not an Argon2 or bcrypt hash",
        ),
        (vec!["-auth.jwt.issuer=i".to_owned()], "auth.jwt.audience must be set"),
        (vec!["-auth.jwt.audience=a".to_owned()], "auth.jwt.issuer must be set"),
        (vec![format!("-memberlist.keys_file={limits}")], "b.yaml): line 1 is no key"),
        (
            vec![format!("-server.http-tls-cert-path={limits}"), "-server.http-tls-key-path=/nowhere".to_owned()],
            "server.http_tls_config.key_file (/nowhere): No such file",
        ),
        (vec!["-no.such.flag=1".to_owned()], "no.such.flag"),
    ] {
        let arguments: Vec<&str> = arguments.iter().map(String::as_str).collect();
        let output = verify(&arguments)?;
        let error = String::from_utf8_lossy(&output.stderr).into_owned();
        ensure!(!output.status.success() && error.contains(part), "{arguments:?}: {error}");
    }
    Ok(())
}

#[test]
fn a_variable_without_a_value_is_named() -> Result<()> {
    let folder = tempfile::tempdir().context("a folder")?;
    let path = folder.path().join("c.yaml");
    for (block, key) in [("auth", "users_file"), ("ruler", "alertmanager_url")] {
        std::fs::write(&path, format!("{block}:\n  {key}: ${{NEVER_SET}}\n")).context("a file")?;
        let output = verify(&[&format!("-config.file={}", path.display())])?;
        let stderr = String::from_utf8_lossy(&output.stderr).into_owned();
        let expect = format!("CONFIG ERROR: {} line 2: {block}.{key}: ${{NEVER_SET}} has no value", path.display());
        ensure!(!output.status.success() && stderr.contains(&expect) && stderr.contains("${NEVER_SET:-}"), "{stderr}");
    }
    Ok(())
}

#[test]
fn keys_that_need_no_effect_are_listed() -> Result<()> {
    let folder = tempfile::tempdir().context("a folder")?;
    let path = folder.path().join("c.yaml");
    std::fs::write(&path, "ingester: {chunk_idle_period: 30m}\n").context("a file")?;
    let output = verify(&[&format!("-config.file={}", path.display())])?;
    let stderr = String::from_utf8_lossy(&output.stderr).into_owned();
    ensure!(output.status.success() && stderr.contains("no effect, and none needed: "), "{stderr}");
    Ok(())
}
