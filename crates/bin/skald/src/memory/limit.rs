//! Memory limit of the process, from its control groups or the size of the machine.

use std::fs;

/// Mount point of control groups.
const ROOT: &str = "/sys/fs/cgroup";

/// The limit in bytes, or `None` if neither control groups nor the machine report one.
pub(super) fn of_this_process() -> Option<u64> {
    lowest_limit(|path| fs::read_to_string(path).ok())
}

/// The lowest limit in the kernel's files, which `read` reads.
fn lowest_limit(read: impl Fn(&str) -> Option<String>) -> Option<u64> {
    let groups = read("/proc/self/cgroup").unwrap_or_default();
    let files = groups.lines().filter_map(files_of).flatten();
    // "max" and numbers above the machine's memory mean no limit.
    let allowed = files.filter_map(|file| read(&file)?.trim().parse().ok());
    allowed.chain(machine(&read("/proc/meminfo").unwrap_or_default())).min()
}

/// The limit files of a group and its ancestors, given the group's line `number:controllers:path`.
fn files_of(line: &str) -> Option<impl Iterator<Item = String>> {
    let mut fields = line.splitn(3, ':');
    let (controllers, path) = (fields.nth(1)?, fields.next()?);
    let (root, file) = match controllers {
        "" => (ROOT.to_owned(), "memory.max"),
        _ if controllers.split(',').any(|name| name == "memory") => (format!("{ROOT}/memory"), "memory.limit_in_bytes"),
        _ => return None,
    };
    // Inside a container the path may be the host's. The container's own group is then the root.
    let groups = std::iter::successors(Some(path.trim_end_matches('/').to_owned()), |path| {
        path.rfind('/').map(|end| path[..end].to_owned())
    });
    Some(groups.map(move |group| format!("{root}{group}/{file}")))
}

/// Total memory of the machine.
fn machine(meminfo: &str) -> Option<u64> {
    let line = meminfo.lines().find_map(|line| line.strip_prefix("MemTotal:"))?;
    let kib: u64 = line.trim().strip_suffix("kB")?.trim().parse().ok()?;
    Some(kib << 10)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lowest_limit_applies() {
        const MACHINE: (&str, &str) = ("/proc/meminfo", "MemTotal:        2048 kB\nMemFree: 1 kB\n");
        let cgroup = |text| ("/proc/self/cgroup", text);
        type Files<'a> = &'a [(&'a str, &'a str)];
        let cases: [(Files<'_>, Option<u64>); 8] = [
            (&[], None),
            (&[MACHINE], Some(2 << 20)),
            (&[MACHINE, cgroup("0::/\n"), ("/sys/fs/cgroup/memory.max", "1000000\n")], Some(1_000_000)),
            (&[MACHINE, cgroup("0::/a/b\n"), ("/sys/fs/cgroup/a/b/memory.max", "max\n")], Some(2 << 20)),
            (
                &[
                    cgroup("0::/a/b\n"),
                    ("/sys/fs/cgroup/a/b/memory.max", "9000\n"),
                    ("/sys/fs/cgroup/a/memory.max", "8000\n"),
                ],
                Some(8_000),
            ),
            (
                &[
                    MACHINE,
                    cgroup("7:cpu,memory:/docker/x\n3:pids:/docker/x\n0::/system\n"),
                    ("/sys/fs/cgroup/memory/memory.limit_in_bytes", "500000\n"),
                ],
                Some(500_000),
            ),
            (
                &[
                    MACHINE,
                    cgroup("7:memory:/\n"),
                    ("/sys/fs/cgroup/memory/memory.limit_in_bytes", "9223372036854771712\n"),
                ],
                Some(2 << 20),
            ),
            (&[cgroup("nonsense\n::\n")], None),
        ];
        for (files, expect) in cases {
            let read = |path: &str| files.iter().find(|(name, _)| *name == path).map(|(_, text)| (*text).to_owned());
            assert_eq!(lowest_limit(read), expect, "{files:?}");
        }
    }
}
