//! The parts of the release job that need neither root nor an optimised build. `deploy/release/try.sh` tests the rest.

use std::{fs, path::Path, process::Command};

use anyhow::{Result, ensure};
use skald_deploy_tests::{root, tools};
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
