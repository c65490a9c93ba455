//! Finds or installs programs from the distribution's packages, without leaving services running.

use std::{
    env,
    ffi::OsString,
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::{Context, Result, ensure};

/// The programs that tests run or that build librdkafka, each with its Debian package. The driver's package depends on
/// the browser.
pub(crate) const PROGRAMS: [(&str, &str); 19] = [
    ("kill", "procps"),
    ("redis-server", "redis-server"),
    ("memcached", "memcached"),
    ("etcd", "etcd-server"),
    ("rsyslogd", "rsyslog"),
    ("logger", "bsdutils"),
    ("kcat", "kcat"),
    ("make", "make"),
    ("g++", "g++"),
    ("pkg-config", "pkg-config"),
    ("prometheus", "prometheus"),
    ("prometheus-alertmanager", "prometheus-alertmanager"),
    ("nginx", "nginx"),
    ("openssl", "openssl"),
    ("curl", "curl"),
    ("chromedriver", "chromium-driver"),
    ("shellcheck", "shellcheck"),
    ("dpkg-deb", "dpkg"),
    ("rpmbuild", "rpm"),
];

/// What `cargo xtask test-guides` needs in addition, to run containers.
pub(crate) const CONTAINER_PROGRAMS: [(&str, &str); 7] = [
    ("dockerd", "docker.io"),
    ("containerd", "containerd"),
    ("/usr/lib/cni/bridge", "containernetworking-plugins"),
    ("iptables", "iptables"),
    ("ip", "iproute2"),
    ("busybox", "busybox-static"),
    ("jq", "jq"),
];

/// Packages that enable and start a service, each with that service. Tests start their own instances.
const SERVICES: [(&str, &str); 9] = [
    ("redis-server", "redis-server"),
    ("memcached", "memcached"),
    ("etcd-server", "etcd"),
    ("rsyslog", "rsyslog"),
    ("prometheus", "prometheus"),
    ("prometheus-alertmanager", "prometheus-alertmanager"),
    ("nginx", "nginx"),
    ("docker.io", "docker"),
    ("containerd", "containerd"),
];

/// Returns `PATH` with the directory of nginx, which Debian puts only on root's path.
pub(crate) fn path() -> OsString {
    let mut path = env::var_os("PATH").unwrap_or_default();
    path.push(":/usr/sbin");
    path
}

/// Returns whether `program` is on the path.
pub(crate) fn is_found(program: &str) -> bool {
    find(program).is_some()
}

/// Returns the file of `program`, if it is on the path.
pub(crate) fn find(program: &str) -> Option<PathBuf> {
    env::split_paths(&path()).map(|folder| folder.join(program)).find(|file| file.is_file())
}

/// Returns the packages of the `programs` that are not installed.
pub(crate) fn missing<'a>(programs: &[(&str, &'a str)]) -> Vec<&'a str> {
    programs.iter().filter(|(program, _)| !is_found(program)).map(|(_, package)| *package).collect()
}

/// Returns all packages that a test run needs and that are not installed.
pub(crate) fn missing_for_tests() -> Vec<&'static str> {
    // librdkafka links OpenSSL.
    let probe = Command::new("pkg-config").args(["--exists", "openssl"]).output();
    let lacks_openssl = !probe.is_ok_and(|probe| probe.status.success());
    missing(&PROGRAMS).into_iter().chain(lacks_openssl.then_some("libssl-dev")).collect()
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
    ensure!(can_install(), "{}", how_to_install(packages));
    run("apt-get", &["-qq", "update"])?;
    // Without `--no-remove`, rsyslog would replace the machine's own syslog daemon.
    let install = [&["-qq", "install", "-y", "--no-install-recommends", "--no-remove"], packages].concat();
    let installed = run("apt-get", &install).with_context(|| format!("install by hand: {names}"));
    // A partly failed installation may also have enabled services.
    let absent = [missing(&PROGRAMS), missing(&CONTAINER_PROGRAMS)].concat();
    for (_, service) in SERVICES.iter().filter(|(package, _)| packages.contains(package) && !absent.contains(package)) {
        if let Err(error) = disable(service) {
            eprintln!("warning: disable the service {service} by hand: {error:#}");
        }
    }
    installed
}

/// Returns whether [`install`] has the rights and the package manager that it needs.
pub(crate) fn can_install() -> bool {
    let is_root = Command::new("id").arg("-u").output().is_ok_and(|id| id.stdout == b"0\n");
    is_root && is_found("apt-get")
}

/// Tells a user to install `packages`.
pub(crate) fn how_to_install(packages: &[&str]) -> String {
    format!(
        "Programs are missing. Install them, and run this again. On Debian:\n  \
         sudo apt-get install --no-install-recommends {}",
        packages.join(" ")
    )
}

fn disable(service: &str) -> Result<()> {
    if Path::new("/run/systemd/system").exists() {
        return run("systemctl", &["disable", "--now", "--quiet", service]);
    }
    // A service without an init script cannot have been started, but systemd would start it at the next boot.
    if !Path::new("/etc/init.d").join(service).exists() {
        let mut helper = Command::new("deb-systemd-helper");
        // The helper runs only on behalf of a package.
        helper.args(["disable", &format!("{service}.service")]).env("DPKG_MAINTSCRIPT_PACKAGE", service);
        return succeed(&mut helper);
    }
    // This also removes the links that systemd would use.
    run("update-rc.d", &[service, "disable"])?;
    run("invoke-rc.d", &["--quiet", service, "stop"])
}

fn run(program: &str, arguments: &[&str]) -> Result<()> {
    let mut command = Command::new(program);
    command.args(arguments).env("DEBIAN_FRONTEND", "noninteractive").env("PATH", path());
    succeed(&mut command)
}

/// Runs `command` and fails unless it succeeds.
pub(crate) fn succeed(command: &mut Command) -> Result<()> {
    let words: Vec<_> = [command.get_program()].into_iter().chain(command.get_args()).collect();
    let line = words.join(" ".as_ref());
    let status = command.status().with_context(|| format!("`{}` cannot be started", line.display()))?;
    ensure!(status.success(), "`{}` failed", line.display());
    Ok(())
}

/// Returns the output of `command`, which must succeed.
pub(crate) fn lines(command: &mut Command) -> Result<Vec<String>> {
    let output = command.output().with_context(|| format!("starting {command:?}"))?;
    ensure!(output.status.success(), "{command:?}: {}", String::from_utf8_lossy(&output.stderr).trim());
    Ok(String::from_utf8_lossy(&output.stdout).lines().map(str::to_owned).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_packages_of_absent_programs_are_missing() {
        assert_eq!(missing(&[("sh", "dash"), ("no-such-program", "its-package")]), ["its-package"]);
    }

    /// A package without a program would never count as installed, and its service would stay enabled.
    #[test]
    fn every_service_belongs_to_the_package_of_a_program() {
        for (package, _) in SERVICES {
            assert!(PROGRAMS.iter().chain(&CONTAINER_PROGRAMS).any(|(_, known)| *known == package), "{package}");
        }
    }
}
