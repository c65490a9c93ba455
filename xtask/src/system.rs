//! Finds or installs programs from the distribution's packages, without leaving services running.

use std::{env, ffi::OsString, path::Path, process::Command};

use anyhow::{Context, Result, bail, ensure};

/// The programs that tests run, each with its Debian package. The driver's package depends on the browser.
pub(crate) const PROGRAMS: [(&str, &str); 17] = [
    ("redis-server", "redis-server"),
    ("memcached", "memcached"),
    ("etcd", "etcd-server"),
    ("rsyslogd", "rsyslog"),
    ("logger", "bsdutils"),
    ("kcat", "kcat"),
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

/// Packages that enable and start a service of the same name. Tests start their own instances.
const SERVICES: [&str; 4] = ["redis-server", "prometheus", "prometheus-alertmanager", "nginx"];

/// Returns `PATH` with the directory of nginx, which Debian puts only on root's path.
pub(crate) fn path() -> OsString {
    let mut path = env::var_os("PATH").unwrap_or_default();
    path.push(":/usr/sbin");
    path
}

fn is_found(program: &str) -> bool {
    env::split_paths(&path()).any(|folder| folder.join(program).is_file())
}

/// Returns the packages of the `programs` that are not installed.
pub(crate) fn missing<'a>(programs: &[(&str, &'a str)]) -> Vec<&'a str> {
    programs.iter().filter(|(program, _)| !is_found(program)).map(|(_, package)| *package).collect()
}

/// Finds a program, or installs the package that has it.
pub(crate) fn ensure_program(program: &str, package: &str) -> Result<()> {
    install(&missing(&[(program, package)]))
}

/// Installs `packages`. Requires root unless the list is empty.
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
    // A partly failed installation may also have enabled services.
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
    // This also removes the links that systemd would use.
    run("update-rc.d", &[service, "disable"])?;
    run("invoke-rc.d", &["--quiet", service, "stop"])
}

fn run(program: &str, arguments: &[&str]) -> Result<()> {
    let mut command = Command::new(program);
    command.args(arguments).env("DEBIAN_FRONTEND", "noninteractive").env("PATH", path());
    succeed(command)
}

/// Runs `command` and fails unless it succeeds.
pub(crate) fn succeed(mut command: Command) -> Result<()> {
    match command.status().with_context(|| format!("{command:?} cannot be started"))?.success() {
        true => Ok(()),
        false => bail!("{command:?} failed"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_packages_of_absent_programs_are_missing() {
        assert_eq!(missing(&[("sh", "dash"), ("no-such-program", "its-package")]), ["its-package"]);
    }
}
