//! Signals to the processes that a test has started.

use std::{
    fs,
    process::Command,
    thread::sleep,
    time::{Duration, Instant},
};

use anyhow::{Context, Result, ensure};

/// Time that a busy machine gets to stop all threads of a process.
const SUSPEND_TIMEOUT: Duration = Duration::from_secs(60);

const POLL_INTERVAL: Duration = Duration::from_millis(5);

/// Sends the signal with this `name`, such as `TERM`.
pub(crate) fn send(pid: u32, name: &str) -> Result<()> {
    let status = Command::new("kill").args([format!("-{name}"), pid.to_string()]).status().context("kill")?;
    ensure!(status.success(), "signal {name} to process {pid}");
    Ok(())
}

/// Sends SIGSTOP and waits for its effect. Until one thread has taken the signal, the others still answer requests.
pub(crate) fn suspend(pid: u32) -> Result<()> {
    send(pid, "STOP")?;
    let deadline = Instant::now() + SUSPEND_TIMEOUT;
    while has_active_thread(pid) {
        ensure!(Instant::now() < deadline, "process {pid} does not stop");
        sleep(POLL_INTERVAL);
    }
    Ok(())
}

/// Checks the thread states in `/proc`. Always `false` on a system without it.
fn has_active_thread(pid: u32) -> bool {
    let threads = fs::read_dir(format!("/proc/{pid}/task")).into_iter().flatten().flatten();
    let mut stats = threads.filter_map(|thread| fs::read_to_string(thread.path().join("stat")).ok());
    // The state follows the name, which is in parentheses.
    stats.any(|stat| stat.rsplit_once(") ").is_some_and(|(_, state)| state.starts_with(['R', 'S', 'D'])))
}
