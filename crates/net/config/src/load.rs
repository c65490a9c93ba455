//! Loads a configuration from the command line. Flags override the file, which overrides the defaults.

use std::{
    io,
    path::{Path, PathBuf},
};

use yaml_serde::Value;

use crate::{
    Backend, Command, Config, ConfigError, Problem, Program,
    derive::{bucket, default_to_loopback, derive, hints},
    env, flag_names, flags,
    keys::{
        aliases,
        backends::{Backends, order_rings},
        client_tls, foreign,
        ineffective::{Context, Findings, Ineffective, classify},
        leaf::Leaf,
        schema,
        walk::{Walk, from_url, unknown},
    },
    leaves::{Locations, add, in_order, with_leaves},
    ruler,
    store::StoreChoice,
    switched_off,
    text::{first_existing, parse_yaml, read_file},
};

/// A variable that the image sets to `true`, because a published port does not reach a container's loopback. A flag
/// there would overrule every file.
const ALL_ADDRESSES: &str = "SKALD_ALL_ADDRESSES";

/// The result of loading.
#[derive(Clone, Debug, PartialEq)]
pub struct Loaded {
    /// The effective configuration, with all derived paths filled in.
    pub config: Config,
    /// The action selected on the command line.
    pub command: Command,
    /// Warnings to log once each, such as Loki keys that another setting replaces.
    pub warnings: Vec<Problem>,
    /// Those of the warnings that are about variables without a value. For a server, these are errors.
    pub variable_warnings: Vec<Problem>,
    /// Loki keys that are safely ignored. Log only their count.
    pub harmless: Vec<Problem>,
    /// The file that was read. `None` means that the defaults for running without a file apply.
    pub file: Option<PathBuf>,
    /// Facts about that file which `config` does not show.
    pub file_traits: FileTraits,
    /// Whether the ports listen on loopback only because no setting names an address.
    pub defaults_to_loopback: bool,
    /// Whether to print the effective configuration.
    pub print_config: bool,
    /// The URL for [`Command::Health`], if one was given.
    pub health_url: Option<String>,
}

/// Facts about a configuration file, for the notices of a start. All are false without a file.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct FileTraits {
    /// `auth_enabled` is true only because a file is given: neither the file nor a flag sets it.
    pub implies_tenants: bool,
    /// The file has Loki's `schema_config`, so an import can read it.
    pub has_schema: bool,
    /// Environment variables in the file are expanded.
    pub is_expanded: bool,
}

/// The settings from the file and the flags, before merging.
#[derive(Default)]
struct Inputs {
    leaves: Vec<Leaf>,
    ineffective: Vec<Ineffective>,
    store: StoreChoice,
    /// Location of the choice of store.
    store_location: Option<String>,
    problems: Vec<Problem>,
}

impl Config {
    /// Parses `args` (without the program's name) and the file that they name, using the process's environment.
    ///
    /// # Errors
    /// All problems in the flags, the file and their combination.
    pub fn load(program: Program, args: impl IntoIterator<Item = String>) -> Result<Loaded, ConfigError> {
        Self::load_with(program, args, |name| std::env::var(name).ok(), read_file)
    }

    /// Like [`Config::load`], with the environment and the file system passed in.
    ///
    /// # Errors
    /// The same as for [`Config::load`].
    pub fn load_with(
        program: Program,
        args: impl IntoIterator<Item = String>,
        lookup: impl Fn(&str) -> Option<String>,
        read: impl Fn(&Path) -> io::Result<String>,
    ) -> Result<Loaded, ConfigError> {
        let mut flags = flags::parse(args)?;
        let (command, print_config) = (flags.command, flags.print_config);
        let file = first_existing(&flags.files, &read)?;
        let mut base = if file.is_some() { Self::default() } else { Self::unconfigured() };
        // These commands do not use the configuration, so an invalid one must not block them.
        if matches!(command, Command::Version | Command::Help | Command::ListTargets | Command::Health) {
            let (warnings, harmless) = (Vec::new(), Vec::new());
            return Ok(Loaded {
                config: base,
                command,
                warnings,
                variable_warnings: Vec::new(),
                harmless,
                file: None,
                file_traits: FileTraits::default(),
                defaults_to_loopback: false,
                print_config,
                health_url: flags.health_url,
            });
        }

        program.add_target(&mut flags)?;
        // Flags alone may name a bucket.
        base.storage_config.backend = Backend::Auto;
        let mut tree = schema::of(&base);
        let mut inputs = Inputs::default();
        let (mut variable_warnings, mut is_lokis_file) = (Vec::new(), false);
        if let Some((path, text)) = &file {
            let name = path.display().to_string();
            let (text, value, missing) = match flags.expand_env {
                true => env::expand_and_parse(&name, text, &lookup)?,
                false => (text.clone(), parse_yaml(&name, text)?, Vec::new()),
            };
            match program {
                Program::Server | Program::Role(_) => inputs.problems = missing,
                // `skaldctl` often runs without the servers' variables, as in a restore.
                Program::Tool => variable_warnings = missing,
            }
            is_lokis_file = value.get("schema_config").is_some_and(|block| !block.is_null());
            inputs.store = StoreChoice::of(&value);
            if let Some(backend) = inputs.store.backend() {
                base.storage_config.backend = backend;
                tree = schema::of(&base);
            }
            inputs.read_file(&tree, &name, &text, value);
        }
        inputs.read_flags(&tree, &flags.settings);
        let file_traits = FileTraits {
            implies_tenants: file.is_some() && !inputs.sets("auth_enabled"),
            has_schema: inputs.store != StoreChoice::Unset,
            is_expanded: file.is_some() && flags.expand_env,
        };
        let binds_instants =
            inputs.sets("limits_config.max_query_series") && !inputs.sets("limits_config.max_instant_query_series");
        // Without a file, lines may have any age until a flag limits it.
        if inputs.sets("limits_config.reject_old_samples_max_age") {
            schema::set(&mut tree, &["limits_config", "reject_old_samples"].map(str::to_owned), true.into());
        }
        let (config, Findings { problems, mut warnings, harmless }) = inputs.resolve(&tree, program);
        warnings.splice(0..0, variable_warnings.iter().cloned());
        match config {
            Some(mut config) if problems.is_empty() => {
                if binds_instants {
                    config.limits_config.max_instant_query_series = config.limits_config.max_query_series;
                }
                // To Loki, no address means all of them, and its agents must reach the server that takes its place.
                let opens_all = is_lokis_file || lookup(ALL_ADDRESSES).is_some_and(|value| value == "true");
                let defaults_to_loopback = !opens_all && default_to_loopback(&mut config);
                let file = file.map(|(path, _)| path);
                Ok(Loaded {
                    config,
                    command,
                    warnings,
                    variable_warnings,
                    harmless,
                    file,
                    file_traits,
                    defaults_to_loopback,
                    print_config,
                    health_url: None,
                })
            }
            _ => Err(ConfigError { problems, warnings }),
        }
    }
}

impl Inputs {
    fn read_file(&mut self, tree: &Value, name: &str, text: &str, value: Value) {
        let mut walk = Walk::new(tree, name, text).with_named_store(self.store.named());
        walk.block(&[], &[], value);
        if self.store != StoreChoice::Unset {
            self.store_location = Some(walk.location(&["schema_config", "configs"].map(str::to_owned)));
        }
        self.problems.append(&mut walk.problems);
        self.ineffective.append(&mut walk.ineffective);
        // A file with all of Loki's keys has both names of the prefix, and the empty one must not win.
        walk.leaves.retain(|leaf| leaf.path != ["storage_config", "object_prefix"] || leaf.value.as_str() != Some(""));
        self.leaves = in_order(walk.leaves);
        order_rings(&mut self.leaves);
    }

    fn read_flags(&mut self, tree: &Value, settings: &[flags::Setting]) {
        let mut leaves = Vec::new();
        for setting in settings {
            let written = flag_names::key_of(&setting.flag, |path| is_known(tree, path));
            let (path, renamed) = aliases::resolve(&written);
            let location = format!("flag -{}", setting.flag);
            match from_url(tree, &written, &path, &Value::from(setting.value.as_str()), &location) {
                Ok(None) => {}
                Ok(Some(settings)) => {
                    leaves.extend(settings);
                    continue;
                }
                Err(problem) => {
                    self.problems.push(problem);
                    continue;
                }
            }
            // Check Skald's settings first, because some entries cover the rest of a block.
            if schema::node(tree, &path).is_none()
                && let Some(entry) = foreign::find(&path)
            {
                let value = Value::from(setting.value.as_str());
                self.ineffective.push(Ineffective { entry, location, written: written.join("."), value });
                continue;
            }
            match flag_value(tree, &written, &path, &setting.value) {
                Ok(value) => add(&mut leaves, Leaf { path, value, location, written: written.join("."), renamed }),
                Err(text) => self.problems.push(Problem::new(location, text)),
            }
        }
        self.leaves.extend(in_order(leaves));
    }

    /// Whether the file or a flag has the setting with the canonical path `name`.
    fn sets(&self, name: &str) -> bool {
        self.leaves.iter().any(|leaf| leaf.path.join(".") == name)
    }

    /// Merges and validates the settings. Returns the configuration with its errors and warnings.
    fn resolve(mut self, tree: &Value, program: Program) -> (Option<Config>, Findings) {
        client_tls::merge(&mut self.leaves, &mut self.problems);
        let (replicas_are_set, backend_is_set) =
            (self.sets("common.replication_factor"), self.sets("storage_config.backend"));
        let backends = Backends::of(&self.leaves);
        let mut locations = Locations::of(&self.leaves);
        if let Some(location) = self.store_location {
            locations.add("storage_config.backend", location);
        }
        let Some(mut config) = with_leaves::<Config>(tree, self.leaves, &mut self.problems) else {
            return (None, Findings { problems: self.problems, ..Findings::default() });
        };
        if program == Program::Tool {
            config.target.clear();
        } else if config.target.is_empty() {
            self.problems.push(Problem::new("", "target names no role; set it to all, or see -list-targets"));
        }
        let has_store = match &self.store {
            _ if backend_is_set => true,
            StoreChoice::Kind(_) | StoreChoice::Named(_) => true,
            StoreChoice::Unset => bucket(&config).is_some(),
            // While the unsupported store's settings exist, a bucket in another block may be a leftover.
            StoreChoice::Unsupported(_) => false,
        };
        let has_foreign_store = self.ineffective.iter().any(|key| key.is_unsupported() && key.entry.is_store());
        if let StoreChoice::Unsupported(store) = &self.store
            && !has_store
            && !has_foreign_store
            && bucket(&config).is_none()
        {
            let text = format!(
                "schema_config: object_store '{store}' is not supported; choose a store with storage_config.backend"
            );
            self.problems.push(Problem::new("", text));
        }
        let mut disabled = backends.apply(&mut config);
        disabled.extend(ruler::choose_rules_directory(&mut config.ruler, &self.ineffective));
        disabled.extend(ruler::webhook_hint(&config.ruler));
        disabled.extend(ruler::link_hint(&config.ruler));
        derive(&mut config, replicas_are_set);
        disabled.extend(switched_off::in_config(&config, &locations).into_iter().map(|text| Problem::new("", text)));
        let context = Context {
            has_store,
            is_standalone: config.is_standalone(),
            has_gossip_keys: !config.memberlist.keys_file.as_os_str().is_empty(),
            needs_other_roles: config.needs_other_roles(),
        };
        let mut findings = classify(&self.ineffective, context);
        findings.problems.splice(0..0, self.problems);
        findings.problems.extend(config.validate());
        findings.problems = findings.problems.into_iter().map(|problem| locations.locate(problem)).collect();
        findings.warnings.extend(disabled.into_iter().chain(hints(&config)).map(|hint| locations.locate(hint)));
        (Some(config), findings)
    }
}

/// Whether `path` names a setting or an accepted Loki key.
fn is_known(tree: &Value, path: &[String]) -> bool {
    let (ours, _) = aliases::resolve(path);
    let is_setting = schema::node(tree, &ours).is_some_and(|node| !schema::is_block(&ours, node));
    is_setting || schema::is_entry(&ours) || foreign::find(&ours).is_some()
}

/// Parses the value of a flag for the setting at `path`.
fn flag_value(tree: &Value, written: &[String], path: &[String], value: &str) -> Result<Value, String> {
    let default = match schema::node(tree, path) {
        Some(node) if schema::is_block(path, node) => {
            return Err("names a block of settings, not a setting".to_owned());
        }
        Some(default) => default,
        None if schema::is_entry(path) => &Value::Null,
        None => return Err(unknown(tree, written, path)),
    };
    let value = match default {
        Value::String(_) => Value::from(value),
        _ if value.is_empty() => Value::from(""),
        _ => match yaml_serde::from_str(value) {
            // An address such as `[::1]:7946` starts like a YAML list but is not one.
            Err(_) if default.is_sequence() && value.contains("]:") => Value::from(value),
            parsed => parsed.map_err(|error| error.to_string())?,
        },
    };
    Ok(schema::coerce(value, default))
}
