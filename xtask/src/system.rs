//! Programs from the distribution's packages: found, or installed without leaving a service behind.

use std::{env, ffi::OsString, path::Path, process::Command};

use anyhow::{Context, Result, ensure};

use crate::tools::succeed;

/// The programs that tests run, each with Debian's package. That of the driver brings the browser.
pub(crate) const PROGRAMS: [(&str, &str); 12] = [
    ("redis-server", "redis-server"),
    ("prometheus", "prometheus"),
    ("prometheus-alertmanager", "prometheus-alertmanager"),
    ("nginx", "nginx"),
    ("openssl", "openssl"),
    ("curl", "curl"),
    ("chromedriver", "chromium-driver"),
    ("node", "nodejs"),
    ("npm", "npm"),
    ("shellcheck", "shellcheck"),
    ("dpkg-deb", "dpkg"),
    ("rpmbuild", "rpm"),
];

/// Packages that enable and start a service of their name. Tests start their own.
const SERVICES: [&str; 4] = ["redis-server", "prometheus", "prometheus-alertmanager", "nginx"];

/// `PATH` with the folder of nginx, which Debian gives to root only.
pub(crate) fn path() -> OsString {
    let mut path = env::var_os("PATH").unwrap_or_default();
    path.push(":/usr/sbin");
    path
}

fn is_found(program: &str) -> bool {
    env::split_paths(&path()).any(|folder| folder.join(program).is_file())
}

/// The packages of those `programs` that are not there.
pub(crate) fn missing<'a>(programs: &[(&str, &'a str)]) -> Vec<&'a str> {
    programs.iter().filter(|(program, _)| !is_found(program)).map(|(_, package)| *package).collect()
}

/// Finds a program, or installs the package that has it.
pub(crate) fn ensure_program(program: &str, package: &str) -> Result<()> {
    install(&missing(&[(program, package)]))
}

/// Installs `packages`, which takes root unless there are none.
pub(crate) fn install(packages: &[&str]) -> Result<()> {
    if packages.is_empty() {
        return Ok(());
    }
    let names = packages.join(" ");
    let is_root = Command::new("id").arg("-u").output().is_ok_and(|id| id.stdout == b"0\n");
    ensure!(
        is_root && is_found("apt-get"),
        "programs are missing; install them and run this again. On Debian:\n  \
         sudo apt-get install --no-install-recommends {names}"
    );
    run("apt-get", &["-qq", "update"])?;
    let install = [&["-qq", "install", "-y", "--no-install-recommends"], packages].concat();
    let installed = run("apt-get", &install).with_context(|| format!("install by hand: {names}"));
    // An installation that failed halfway has enabled services, too.
    for service in packages.iter().filter(|package| SERVICES.contains(package) && is_found(package)) {
        if let Err(error) = disable(service) {
            eprintln!("warning: disable the service {service} by hand: {error:#}");
        }
    }
    installed
}

fn disable(service: &str) -> Result<()> {
    if Path::new("/run/systemd/system").exists() {
        return run("systemctl", &["disable", "--now", "--quiet", service]);
    }
    // This also removes the links that a systemd would follow.
    run("update-rc.d", &[service, "disable"])?;
    run("invoke-rc.d", &["--quiet", service, "stop"])
}

fn run(program: &str, arguments: &[&str]) -> Result<()> {
    let mut command = Command::new(program);
    command.args(arguments).env("DEBIAN_FRONTEND", "noninteractive").env("PATH", path());
    succeed(command)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_packages_of_absent_programs_are_wanted() {
        assert_eq!(missing(&[("sh", "dash"), ("no-such-program", "its-package")]), ["its-package"]);
    }
}
