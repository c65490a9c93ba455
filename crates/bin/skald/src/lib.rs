//! The composition root: which parts a process is made of, in the order in which they start and stop.
//!
//! Read it from top to bottom: [`run`] (command line, runtime), `process` (ports, shared parts, the
//! roles, the way down), `assemble/` (one function per role). Everything is handed on as a value:
//! there are no globals, and no algorithm lives here.
//!
//! The program `skald` plays every role, or those of `-target`. Each role also has a program of its
//! own, in the crate `skald-roles`, that names only its own function in `assemble/`, so that the linker
//! leaves everything else out.

mod api;
pub mod assemble;
mod banner;
mod cache;
mod identity;
mod memory;
mod pages;
mod peers;
mod process;
mod promise;
mod schedulers;
mod secrets;
mod shared;
mod tenants;

use std::{future::Future, pin::Pin, process::ExitCode};

use skald_config::{Command, Config, ConfigError, HELP, Loaded, Problem, Role, Target, as_yaml, mask_urls, overrides};

use crate::process::Process;

/// Adds one role to a process.
pub type Assemble = for<'a> fn(&'a mut Process) -> Pin<Box<dyn Future<Output = anyhow::Result<()>> + Send + 'a>>;

/// A role that a program can play.
#[derive(Clone, Copy)]
pub struct Part {
    /// Which role.
    pub role: Role,
    /// What adds it.
    pub assemble: Assemble,
}

/// Runs a program that can play `parts`: those of them that `-target` names. A program of one part
/// plays it whatever the target.
pub fn run(parts: &[Part]) -> ExitCode {
    memory::share_arenas();
    // Installing fails only when there is a provider already, which serves as well.
    let _ = rustls::crypto::ring::default_provider().install_default();
    let loaded = match Config::load(std::env::args().skip(1)) {
        Ok(loaded) => loaded,
        Err(error) => {
            warn(&error.warnings);
            eprintln!("{error}");
            return ExitCode::FAILURE;
        }
    };
    if loaded.print_config {
        eprint!("{}", as_yaml(&loaded.config));
    }
    match loaded.command {
        Command::Run => start(parts, loaded),
        Command::VerifyConfig => verify(&loaded),
        Command::Version => {
            println!("skald, version {}", env!("CARGO_PKG_VERSION"));
            ExitCode::SUCCESS
        }
        Command::Help => {
            print!("{HELP}");
            ExitCode::SUCCESS
        }
        Command::ListTargets => {
            Target::GROUPS.iter().for_each(|group| println!("{group}"));
            Role::ALL.iter().for_each(|role| println!("{role}"));
            ExitCode::SUCCESS
        }
    }
}

/// Loading has checked the configuration; what is left are the addresses and files that it names.
fn verify(loaded: &Loaded) -> ExitCode {
    warn(&loaded.warnings);
    loaded.harmless.iter().for_each(|key| eprintln!("no effect, and none needed: {key}"));
    match skald_server::Addresses::listening(&loaded.config) {
        Ok((_, warnings)) => warnings.iter().for_each(|warning| eprintln!("warning: {warning}")),
        Err(error) => {
            eprintln!("{}", ConfigError::from(vec![Problem::new("", error)]));
            return ExitCode::FAILURE;
        }
    }
    match secrets::verify(&loaded.config) {
        Ok(warnings) => warnings.iter().for_each(|warning| eprintln!("warning: {warning}")),
        Err(error) => {
            eprintln!("{}", ConfigError::from(vec![Problem::new("", format!("{error:#}"))]));
            return ExitCode::FAILURE;
        }
    }
    if let Err(error) = skald_storage::verify(&loaded.config.storage_config) {
        eprintln!("{}", ConfigError::from(vec![Problem::new("storage_config", format!("{error:#}"))]));
        return ExitCode::FAILURE;
    }
    if let Err(error) = skald_server::verify_auth(&loaded.config.auth) {
        eprintln!("{}", ConfigError::from(vec![Problem::new("", error)]));
        return ExitCode::FAILURE;
    }
    let file = &loaded.config.runtime_config.file;
    if !file.as_os_str().is_empty() {
        let name = file.display().to_string();
        let parsed = std::fs::read_to_string(file)
            .map_err(|error| ConfigError::from(vec![Problem::new(&name, error.to_string())]))
            .and_then(|text| overrides::parse(&name, &text, &loaded.config.limits_config));
        match parsed {
            Ok((_, warnings)) => warn(&warnings),
            Err(error) => {
                warn(&error.warnings);
                eprintln!("{error}");
                return ExitCode::FAILURE;
            }
        }
    }
    println!("config is valid");
    ExitCode::SUCCESS
}

fn warn(warnings: &[Problem]) {
    warnings.iter().for_each(|warning| eprintln!("warning: {warning}"));
}

fn start(parts: &[Part], loaded: Loaded) -> ExitCode {
    let wanted = loaded.config.roles();
    let playing: Vec<Part> = match parts {
        [one] => vec![*one],
        several => several.iter().copied().filter(|part| wanted.contains(&part.role)).collect(),
    };
    let runtime = match tokio::runtime::Builder::new_multi_thread().enable_all().build() {
        Ok(runtime) => runtime,
        Err(error) => {
            eprintln!("cannot start the runtime: {error}");
            return ExitCode::FAILURE;
        }
    };
    match runtime.block_on(process::run(&playing, loaded)) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            let error = format!("{error:#}");
            tracing::error!(error, "stopped");
            eprintln!("skald: {}", mask_urls(&error));
            ExitCode::FAILURE
        }
    }
}
