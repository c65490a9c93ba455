//! The composition root: builds a process from its roles, and starts and stops them in order.
//!
//! Read from top to bottom:
//!
//! - [`run`]: the command line and the runtime. `health` is the command `-health`.
//! - `serve`: startup and shutdown of a process.
//! - [`assemble`]: one function per role. `pages`, `notices` and `api` add the routes that every process has.
//! - `process`: the process under construction. `shared` holds the resources of its roles.
//! - `cache`, `identity`, `memory`, `peers`, `schedulers`, `secrets`, `store_check`, `usage`: one resource each.
//!
//! Dependencies are passed as values. There are no globals and no algorithms here.
//!
//! The program `skald` runs every role, or those of `-target`. Under the name `skald-ROLE` it runs that role, and the
//! image and the packages have such links. The crate `skald-roles` has the same programs, linked separately. Each refers
//! only to its own function in [`assemble`], so the linker drops the other roles.

mod all_tenants;
mod api;
pub mod assemble;
mod banner;
mod bucket_metrics;
mod cache;
mod failure;
mod health;
mod identity;
mod installation;
mod memory;
mod notices;
mod open_files;
mod pace_metrics;
mod pages;
mod peers;
mod process;
mod schedulers;
mod secrets;
mod serve;
mod shared;
mod stateful_set;
mod store_check;
mod usage;

use std::{future::Future, path::PathBuf, pin::Pin, process::ExitCode};

use skald_config::{
    Command, Config, ConfigError, HELP, LimitsTable, Loaded, Problem, Program, Role, Target, as_yaml, mask_urls,
    overrides,
};

use crate::process::Process;

/// Adds one role to a process.
pub type Assemble = for<'a> fn(&'a mut Process) -> Pin<Box<dyn Future<Output = anyhow::Result<()>> + Send + 'a>>;

/// A role that a program can run.
#[derive(Clone, Copy)]
pub struct RoleSpec {
    /// The role.
    pub role: Role,
    /// Function that adds the role to a process.
    pub assemble: Assemble,
    /// Checks the role's own requirements, for `-verify-config` and before any role starts.
    pub verify: fn(&Config) -> anyhow::Result<()>,
}

impl RoleSpec {
    /// A role without requirements of its own.
    const fn new(role: Role, assemble: Assemble) -> Self {
        Self { role, assemble, verify: |_| Ok(()) }
    }
}

/// Runs those of `specs` that `-target` or the program's name selects. A single role runs under any name.
pub fn run(specs: &[RoleSpec]) -> ExitCode {
    memory::share_arenas();
    memory::reuse_buffers();
    if let Err(error) = skald_tls::choose_key_exchanges() {
        eprintln!("{error}");
        return ExitCode::FAILURE;
    }
    let program = match specs {
        [only] => Program::Role(only.role),
        _ => {
            let path = PathBuf::from(std::env::args_os().next().unwrap_or_default());
            Program::named(&path.file_name().unwrap_or_default().to_string_lossy())
        }
    };
    let mut loaded = match Config::load(program, std::env::args().skip(1)) {
        Ok(loaded) => loaded,
        Err(error) => {
            warn(&error.warnings);
            eprintln!("{error}");
            return ExitCode::FAILURE;
        }
    };
    loaded.warnings.extend(notices::tenants_warning(&loaded));
    loaded.warnings.extend(notices::unread_file_warning(&loaded));
    if loaded.print_config {
        eprint!("{}", as_yaml(&loaded.config));
    }
    let roles = loaded.config.roles();
    let selected: Vec<RoleSpec> = specs.iter().copied().filter(|spec| roles.contains(&spec.role)).collect();
    if matches!(loaded.command, Command::Run | Command::VerifyConfig)
        && let Err(error) = selected.iter().try_for_each(|spec| (spec.verify)(&loaded.config))
    {
        warn(&loaded.warnings);
        eprintln!("{}", ConfigError::from(vec![Problem::new("", format!("{error:#}"))]));
        return ExitCode::FAILURE;
    }
    match loaded.command {
        Command::Run => start(&selected, loaded),
        Command::VerifyConfig => verify(&loaded),
        Command::Health => health::run(loaded.health_url.as_deref()),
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
            Role::ALL.iter().chain([&Role::Kafka]).for_each(|role| println!("{role}"));
            ExitCode::SUCCESS
        }
    }
}

/// Checks the addresses and files that the configuration names. Loading has checked the rest.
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
    let users = match skald_server::verify_auth(&loaded.config.auth) {
        Ok(users) => users,
        Err(error) => {
            eprintln!("{}", ConfigError::from(vec![Problem::new("", error)]));
            return ExitCode::FAILURE;
        }
    };
    let mut limits = LimitsTable::new(loaded.config.limits_config.clone());
    let file = &loaded.config.runtime_config.file;
    if !file.as_os_str().is_empty() {
        let name = file.display().to_string();
        let parsed = std::fs::read_to_string(file)
            .map_err(|error| ConfigError::from(vec![Problem::new(&name, error.to_string())]))
            .and_then(|text| overrides::parse(&name, &text, &loaded.config));
        match parsed {
            Ok((table, warnings)) => {
                limits = table;
                warn(&warnings);
            }
            Err(error) => {
                warn(&error.warnings);
                eprintln!("{error}");
                return ExitCode::FAILURE;
            }
        }
    }
    users.metadata_warnings(&limits).iter().for_each(|warning| eprintln!("warning: {warning}"));
    println!("config is valid");
    ExitCode::SUCCESS
}

fn warn(warnings: &[Problem]) {
    warnings.iter().for_each(|warning| eprintln!("warning: {warning}"));
}

fn start(specs: &[RoleSpec], loaded: Loaded) -> ExitCode {
    open_files::raise_limit();
    let runtime = match tokio::runtime::Builder::new_multi_thread()
        .thread_keep_alive(memory::THREAD_KEEP_ALIVE)
        .enable_all()
        .build()
    {
        Ok(runtime) => runtime,
        Err(error) => {
            eprintln!("cannot start the runtime: {error}");
            return ExitCode::FAILURE;
        }
    };
    match runtime.block_on(serve::run(specs, loaded)) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            let error = format!("{error:#}");
            tracing::error!(error, "exiting because of an error");
            eprintln!("skald: {}", mask_urls(&error));
            ExitCode::FAILURE
        }
    }
}
