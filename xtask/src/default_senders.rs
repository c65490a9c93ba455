//! Installs rsyslog's and syslog-ng's outputs, winston and pino, and checks that they lose nothing with their defaults.

use std::{fs, path::Path, process::Command};

use anyhow::{Context, Result};

use crate::{
    cargo::{binaries, cargo},
    senders,
    system::{ensure_program, succeed},
    tools::{ensure_npm_packages, is_current, target},
};

/// The directory of the check, with the files that pin its packages.
const SOURCE: &str = "tests/cluster/senders/defaults";

/// Packages of Debian 12. They are only unpacked, because installing syslog-ng would remove rsyslog.
const PACKAGES: &str = "rsyslog-elasticsearch syslog-ng-core syslog-ng-mod-http syslog-ng-scl \
                        libglib2.0-0 libivykis0 libjson-c5 libnet1 libpcre3 libwrap0";

/// Installs the senders, builds the server and runs the check.
pub(crate) fn run(root: &Path) -> Result<()> {
    let folder = target(root).join("default-senders");
    senders::ensure(root)?;
    ensure_program("rsyslogd", "rsyslog")?;
    ensure_npm_packages(&root.join(SOURCE), &folder.join("node"), "winston and pino")?;
    unpack(&folder.join("debian"))?;
    succeed(&mut cargo(&["build", "--release"]))?;
    let mut check = Command::new(senders::ensure_python(root)?.join("bin/python"));
    succeed(check.arg(root.join(SOURCE).join("check.py")).arg(binaries("release")?.join("skald")).arg(folder))
}

fn unpack(folder: &Path) -> Result<()> {
    let stamp = folder.join("installed");
    if is_current(&stamp, PACKAGES, "syslog-ng and omelasticsearch") {
        return Ok(());
    }
    fs::create_dir_all(folder).with_context(|| folder.display().to_string())?;
    succeed(Command::new("apt-get").args(["-qq", "download"]).args(PACKAGES.split(' ')).current_dir(folder))?;
    for entry in fs::read_dir(folder)? {
        let path = entry?.path();
        if path.extension().is_some_and(|extension| extension == "deb") {
            succeed(Command::new("dpkg-deb").arg("--extract").arg(path).arg(folder))?;
        }
    }
    fs::write(&stamp, PACKAGES).with_context(|| stamp.display().to_string())
}
