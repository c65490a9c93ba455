//! `cargo xtask release-check`: the checks that take too long for every change, and that every version must pass.
//!
//! CI runs one version, and only a few fresh seeds. This rolls a cluster from the last release to this tree's separately
//! linked roles and back, and runs the simulations with thousands of fresh seeds.

use std::{
    fs,
    path::{Path, PathBuf},
    process::Command,
};

use anyhow::{Context, Result, ensure};

use crate::{
    cargo::{TESTED, binaries, cargo},
    phases::Phases,
    simulate::{FIRST_SEED, SIMULATIONS, fresh_seed},
    system::succeed,
    test::LONG,
    tools::target,
};

/// The commit of the last release.
const LAST_RELEASE: &str = "c656fa6b";

/// With these words, a section of the changelog rules out the way back.
const NO_WAY_BACK: &str = "Going back is not possible";

#[derive(clap::Args)]
pub(crate) struct Options {
    /// The commit of the last release. It is built once, below the target folder.
    #[arg(long, default_value = LAST_RELEASE)]
    from: String,
    /// A folder with `skald` of the last release, to use instead of building it.
    #[arg(long, conflicts_with = "from")]
    programs: Option<PathBuf>,
    /// The seed of an earlier run, to repeat it.
    #[arg(long)]
    seed: Option<u32>,
    /// How many times the histories of `cargo xtask test` to simulate.
    #[arg(long, default_value_t = 25, value_parser = clap::value_parser!(u32).range(1..))]
    times: u32,
    /// Use test builds, which compile faster and run slower.
    #[arg(long)]
    debug: bool,
}

impl Options {
    fn profile(&self) -> &'static str {
        if self.debug { "debug" } else { "release" }
    }
}

/// Runs all phases, and fails unless they pass.
pub(crate) fn run(root: &Path, options: &Options) -> Result<()> {
    let seed = options.seed.unwrap_or_else(fresh_seed);
    println!("seed {seed}");
    let last_release = match &options.programs {
        Some(folder) => folder.canonicalize().with_context(|| folder.display().to_string())?,
        None => build_last_release(root, options)?,
    };
    let mut phases = Phases::default();
    phases.run("rollout", || roll(root, options, &last_release.join("skald"), seed));
    for (test, filter) in SIMULATIONS {
        phases.run(test, || simulate(options, test, filter, seed));
    }
    let passed = phases.finish();
    println!("seeds from {seed} on; `--seed {seed}` repeats this run");
    ensure!(passed, "not all phases have passed");
    Ok(())
}

/// Builds the commit in a folder of its own, so that cargo cannot take a file of one version for the other's. Returns
/// the folder of its programs.
fn build_last_release(root: &Path, options: &Options) -> Result<PathBuf> {
    let mut resolve = Command::new("git");
    resolve.args(["rev-parse", "--verify", &format!("{}^{{commit}}", options.from)]).current_dir(root);
    let commit = output(&mut resolve).context("this clone lacks the last release; fetch it, or use --programs")?;
    let folder = target(root).join("release-check").join(commit.trim());
    let source = folder.join("source");
    fs::create_dir_all(&source).with_context(|| source.display().to_string())?;

    // The files get the commit's time, so a second run compiles nothing.
    let archive = folder.join("source.tar");
    succeed(Command::new("git").args(["archive", "--output"]).arg(&archive).arg(commit.trim()).current_dir(root))?;
    succeed(Command::new("tar").arg("-xf").arg(&archive).current_dir(&source))?;

    let mut build = cargo(&["build", "--locked", "--bin=skald"]);
    build.args((!options.debug).then_some("--release"));
    succeed(build.current_dir(source).env("CARGO_TARGET_DIR", folder.join("target")))?;
    Ok(folder.join("target").join(options.profile()))
}

fn roll(root: &Path, options: &Options, last_release: &Path, seed: u32) -> Result<()> {
    let banner = output(Command::new(last_release).arg("-version"))?;
    let changelog = fs::read_to_string(root.join("CHANGELOG.md")).context("CHANGELOG.md")?;
    let may_go_back = allows_going_back(&changelog, &banner)?;

    let mut rollout = rollout(options, last_release)?;
    rollout.args(["--seed", &seed.to_string()]).args(may_go_back.then_some("--back"));
    succeed(&mut rollout)
}

/// Builds this tree, and returns the command that replaces the last release with it.
fn rollout(options: &Options, last_release: &Path) -> Result<Command> {
    if options.debug {
        succeed(cargo(&["build", "--bins"]).args(TESTED))?;
    } else {
        let packages = ["skald", "skaldctl", "skald-roles", "skald-testkit"].map(|name| format!("--package={name}"));
        succeed(cargo(&["build", "--release"]).args(packages))?;
    }
    let folder = binaries(options.profile())?;
    let mut rollout = Command::new(folder.join("skald-rollout"));
    rollout.arg("--from").arg(last_release).arg("--to").arg(folder.join("skald"));
    Ok(rollout)
}

/// Whether no version since the one that printed `banner` rules out the way back.
fn allows_going_back(changelog: &str, banner: &str) -> Result<bool> {
    let mut words = banner.split_whitespace();
    let newer = words.find_map(|version| changelog.split_once(&format!("\n## {version}\n")));
    let (newer, _) = newer.with_context(|| format!("the changelog has no section for {banner}"))?;
    let unwrapped = newer.replace('\n', " ");
    Ok(!unwrapped.contains(NO_WAY_BACK))
}

fn simulate(options: &Options, test: &str, filter: &str, seed: u32) -> Result<()> {
    let mut command = cargo(&["test", "-p", "skald-sim", "--test", test]);
    command.args((!options.debug).then_some("--release")).args(["--", "--nocapture", filter]);
    succeed(command.env(LONG, options.times.to_string()).env(FIRST_SEED, seed.to_string()))
}

fn output(command: &mut Command) -> Result<String> {
    let output = command.output().with_context(|| format!("{command:?} cannot be started"))?;
    ensure!(output.status.success(), "{command:?} failed: {}", String::from_utf8_lossy(&output.stderr));
    Ok(String::from_utf8_lossy_owned(output.stdout))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_newer_versions_rule_out_the_way_back() {
        let changelog = "# Changelog\n\n## 0.3.0\n\nFaster.\n\n## 0.2.0\n\nGoing back is\nnot possible.\n\n## 0.1.0\n";
        for (banner, allowed) in [
            ("skald, version 0.3.0 (x86_64)", Some(true)),
            ("skald, version 0.2.0", Some(true)),
            ("skald, version 0.1.0", Some(false)),
            ("skald, version 0.0.1", None),
        ] {
            assert_eq!(allows_going_back(changelog, banner).ok(), allowed, "{banner}");
        }
    }
}
