//! The parts of the release job that need neither root nor an optimised build. `deploy/release/try.sh` tests the rest.

use std::{fs, os::unix::fs::PermissionsExt, path::Path, process::Command};

use anyhow::{Context, Result, ensure};
use skald_config::Role;
use skald_deploy_tests::{read, root, tools};
use skald_testkit::Binaries;

/// Runs `script` in the workspace root with `argument` as `$1`, and returns its output.
fn shell(script: &str, argument: &Path) -> Result<String> {
    let mut command = Command::new("bash");
    command.args(["-euo", "pipefail", "-c", script, "bash"]).arg(argument).current_dir(root()).env("LC_ALL", "C.UTF-8");
    tools::output(command)
}

#[test]
fn shell_scripts_pass_shellcheck() -> Result<()> {
    shell(r#"find benches deploy docs tests -name '*.sh' | xargs shellcheck "$1""#, Path::new(".ci/run")).map(drop)
}

#[test]
fn the_packaged_configuration_is_valid() -> Result<()> {
    let skald = Binaries::locate()?.all_in_one();
    let output_text = shell(r#""$1" -config.file=deploy/release/skald.yaml -verify-config 2>&1"#, &skald)?;
    ensure!(output_text == "config is valid\n", "{output_text}");
    Ok(())
}

/// A tiny program replaces both binaries, because test builds take long to compress.
#[test]
fn packages_hold_stripped_programs_a_unit_and_a_configuration() -> Result<()> {
    let folder = tempfile::tempdir()?;
    let folder = folder.path();
    fs::write(folder.join("main.c"), "int main(void) { return 0; }")?;
    shell(r#"cd "$1"; cc main.c -o skald; cp skald skaldctl"#, folder)?;
    shell(r#"deploy/release/pack.sh "$1" "$1/out""#, folder)?;
    let files = ["/usr/bin/skald\n", "/usr/bin/skaldctl\n", "/lib/systemd/system/skald.service\n", "/NOTICES\n"];
    for (script, expect) in [
        ("dpkg-deb --contents *.deb", &files[..]),
        ("rpm -qpl *.rpm", &files),
        ("dpkg-deb --info *.deb conffiles", &["/etc/skald/skald.yaml"]),
        ("rpm -qpc *.rpm", &["/etc/skald/skald.yaml"]),
        ("dpkg-deb --field *.deb Depends", &["libc6 (>= 2."]),
        ("sha256sum --check SHA256SUMS", &[".deb: OK", ".rpm: OK", "symbols.tar.gz: OK"]),
        ("cat *.tar.gz | tar -xzi --strip-components=1; ./skald; readelf -p .gnu_debuglink skald", &["skald.debug"]),
        ("readlink skald-querier", &["skald\n"]),
        ("dpkg-deb --contents *.deb", &["/usr/bin/skald-ingester -> skald\n"]),
        ("rpm -qplv *.rpm", &["/usr/bin/skald-ingester -> skald\n"]),
        ("nm skald skald.debug 2>&1", &["skald: no symbols", " main\n"]),
        (
            "grep -i '^memberlist \\|^====\\|^mozilla' NOTICES",
            &["memberlist 0.", "Mozilla Public", "OpenSSL", "librdkafka/LICENSE"],
        ),
    ] {
        let output_text = shell(&format!(r#"cd "$1/out"; {script}"#), folder)?;
        ensure!(expect.iter().all(|text| output_text.contains(text)), "{script}: {output_text}");
    }
    Ok(())
}

/// With zones, only the ingester needs one. So the same flags show which role a program has chosen.
#[test]
fn the_link_and_the_separate_program_of_every_role_behave_like_its_target() -> Result<()> {
    let (folder, skald) = (tempfile::tempdir()?, Binaries::locate()?.all_in_one());
    let folder = folder.path();
    std::os::unix::fs::symlink(&skald, folder.join("skald"))?;
    shell(r#"deploy/release/link-roles.sh "$1""#, folder)?;
    let run = |program: &Path, target: Option<String>| {
        let mut command = Command::new(program);
        command.args([
            "-config.file=config/cluster.yaml",
            "-config.expand-env",
            "-verify-config",
            "-print-config-stderr",
        ]);
        command.arg("-common.ring.zone_awareness_enabled").args(target).current_dir(root()).output()
    };
    let roles = Vec::from_iter(Role::ALL.into_iter().chain([Role::Kafka]));
    ensure!(fs::read_dir(folder)?.count() == roles.len() + 1);
    for role in roles {
        let expect = run(&skald, Some(format!("-target={role}")))?;
        ensure!(expect.status.success() != matches!(role, Role::Ingester | Role::Kafka), "{role}: {expect:?}");
        let name = format!("skald-{role}");
        for program in [folder.join(&name), skald.with_file_name(&name)] {
            let output = run(&program, None)?;
            ensure!(output == expect, "{}: {output:?}", program.display());
        }
    }
    Ok(())
}

const VERSION: &str = env!("CARGO_PKG_VERSION");

#[test]
fn a_tag_must_name_the_version() -> Result<()> {
    let check = |tag: &str| shell(r#"deploy/release/check-tag.sh "$1""#, Path::new(tag));
    check(&format!("v{VERSION}"))?;
    let error = check("v0.0.1").err().context("another tag is accepted")?;
    ensure!(error.to_string().contains("the tag is v0.0.1"), "{error}");
    Ok(())
}

#[test]
fn the_workflow_calls_scripts_that_exist() -> Result<()> {
    let workflow = read(".github/workflows/release.yaml")?;
    let words = workflow.split_whitespace();
    let scripts: Vec<_> = words.filter(|word| word.starts_with("deploy/") && word.ends_with(".sh")).collect();
    ensure!(scripts.len() >= 8, "{scripts:?}");
    for script in scripts {
        let mode = fs::metadata(root().join(script)).context(script.to_owned())?.permissions().mode();
        ensure!(mode & 0o111 != 0, "{script} is not executable");
    }
    Ok(())
}

/// Writes stand-ins for the output of the four builds below `folder`, and returns the command that assembles them.
fn builds(folder: &Path) -> Result<String> {
    let linux = |machine: &str, debian: &str| {
        let archives = format!("skald-{VERSION}-linux-{machine}{{.tar.gz,-symbols.tar.gz,-image.tar}}");
        format!("{archives} skald_{VERSION}-1_{debian}.deb skald-{VERSION}-1.{machine}.rpm")
    };
    let macos = |machine: &str| format!("skald-{VERSION}-macos-{machine}.tar.gz");
    let builds = [linux("x86_64", "amd64"), linux("aarch64", "arm64"), macos("x86_64"), macos("arm64")];
    for (number, files) in builds.iter().enumerate() {
        let build = folder.join(format!("builds/{number}"));
        shell(
            &format!(r#"mkdir -p "$1"; cd "$1"; echo {number} | tee {files}; sha256sum skald* > SHA256SUMS"#),
            &build,
        )?;
    }
    let tools = tools::folder()?;
    let environment = format!(r#"export PATH="{}:$PATH" REGISTRY=ghcr.io/Team"#, tools.display());
    Ok(format!(r#"{environment}; deploy/release/assemble.sh "$1/assets" "$1"/builds/*"#))
}

#[test]
fn a_release_has_every_build_and_a_chart_for_its_image() -> Result<()> {
    let folder = tempfile::tempdir()?;
    shell(&builds(folder.path())?, folder.path())?;
    let checked = shell(r#"cd "$1/assets"; sha256sum --check SHA256SUMS"#, folder.path())?;
    ensure!(checked.lines().count() == 13 && checked.contains(".tgz: OK"), "{checked}");
    let chart = folder.path().join(format!("assets/skald-{VERSION}.tgz"));
    let rendered = tools::helm(&["template", "skald", &chart.display().to_string()])?;
    ensure!(rendered.contains(&format!("image: ghcr.io/team/skald:{VERSION}\n")), "the chart takes another image");

    for (damage, reason) in [("rm -r 3", "no build has"), ("echo | tee 1/*.deb", "did NOT match")] {
        let folder = tempfile::tempdir()?;
        let assemble = builds(folder.path())?;
        shell(&format!(r#"cd "$1/builds"; {damage}"#), folder.path())?;
        let error = shell(&assemble, folder.path()).err().context(damage)?;
        ensure!(error.to_string().contains(reason), "{damage}: {error}");
    }
    Ok(())
}

/// Shell functions replace the three clients, and print their arguments and the password that they are given.
#[test]
fn a_release_goes_to_the_chosen_registry() -> Result<()> {
    let folder = tempfile::tempdir()?;
    shell(&builds(folder.path())?, folder.path())?;
    let publish = |variables: &str| {
        let clients = r#"
            show() { echo "$*"; [[ $* != *login* ]] || cat; }
            buildah() { show buildah "$@"; }; helm() { show helm "$@"; }; gh() { show gh "$@"; }
            export -f show buildah helm gh
            export GITHUB_ACTOR=actor GH_TOKEN=of-github REGISTRY_USER= REGISTRY_PASSWORD="#;
        shell(&format!("{clients}\n{variables} deploy/release/publish.sh \"$1/assets\""), folder.path())
    };
    let own = "REGISTRY=r.example/logs REGISTRY_USER=u REGISTRY_PASSWORD=of-registry";
    for (variables, registry, password) in
        [("REGISTRY=ghcr.io/Team", "ghcr.io/team", "of-github"), (own, "r.example/logs", "of-registry")]
    {
        let calls = publish(variables)?;
        let (image, chart) = (format!("docker://{registry}/skald:{VERSION}"), format!("oci://{registry}/charts"));
        let release = format!("gh release create v{VERSION}");
        let steps = [password, "x86_64-image.tar", "aarch64-image.tar", &image, &chart, &release, "SHA256SUMS"];
        let positions = steps.map(|step| calls.find(step));
        ensure!(positions[0].is_some() && positions.is_sorted(), "{calls}");
    }
    let error = publish("REGISTRY=r.example/logs").err().context("GitHub's token goes to another registry")?;
    ensure!(error.to_string().contains("needs REGISTRY_USER"), "{error}");
    Ok(())
}

/// A shell function replaces Cargo: it lists one crate as built, and prints the arguments of the audit.
#[test]
fn advisories_are_ignored_only_for_a_crate_that_no_build_selects() -> Result<()> {
    let script = r#"
        export BUILT=$1
        cargo() { if [[ $1 == tree ]]; then echo "$BUILT"; else echo "$*"; fi; }
        cargo-audit() { :; }
        export -f cargo cargo-audit
        deploy/release/audit.sh --stale"#;
    for (built, expect) in [
        ("hickory-proto v0.26.4", "audit --ignore RUSTSEC-2026-0118 --ignore RUSTSEC-2026-0119 --stale"),
        ("hickory-proto v0.26.0", "audit --stale"),
        ("hickory-proto v0.25.2", "audit --stale"),
    ] {
        let called = shell(script, Path::new(built))?;
        ensure!(called.trim() == expect, "{built}: {called}");
    }
    Ok(())
}
