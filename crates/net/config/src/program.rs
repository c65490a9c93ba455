//! The programs that load a configuration. All share one file, and each is checked only for the roles that it runs.

use crate::{
    Problem, Role,
    flags::{Flags, Setting},
};

/// The program that loads a configuration.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Program {
    /// `skald`, which runs the roles of `target`.
    Server,
    /// The program of one role. It behaves like `skald -target=ROLE`.
    Role(Role),
    /// `skaldctl`, which runs no role. Its configuration has an empty `target`.
    Tool,
}

impl Program {
    /// The program of the server that was started under `file_name`, such as `skald-querier`.
    pub fn named(file_name: &str) -> Self {
        let mut roles = Role::ALL.into_iter().chain([Role::Kafka]);
        roles.find(|role| file_name.strip_prefix("skald-") == Some(role.name())).map_or(Self::Server, Self::Role)
    }

    /// Adds the flag that the program implies.
    ///
    /// # Errors
    /// If `-target` names a role that the program does not run.
    pub(crate) fn add_target(self, flags: &mut Flags) -> Result<(), Vec<Problem>> {
        let Self::Role(role) = self else { return Ok(()) };
        match flags.settings.iter().find(|setting| setting.flag == "target" && setting.value != role.name()) {
            Some(Setting { value, .. }) => {
                let text = format!("skald-{role} runs only the role {role}: use the program skald for '{value}'");
                Err(vec![Problem::new("flag -target", text)])
            }
            None => {
                flags.settings.retain(|setting| setting.flag != "target");
                flags.settings.push(Setting { flag: "target".to_owned(), value: role.name().to_owned() });
                Ok(())
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Config, Loaded};

    fn load(program: Program, flags: &[&str], file: &str) -> Result<Loaded, String> {
        let args = ["-config.file=c.yaml"].iter().chain(flags).map(ToString::to_string);
        Config::load_with(program, args, |_| None, |_| Ok(file.to_owned())).map_err(|error| error.to_string())
    }

    const ZONES: &str = "common: {ring: {zone_awareness_enabled: true}}\nmemberlist: {join_members: [a]}";

    #[test]
    fn only_the_exact_names_choose_a_role() {
        assert_eq!(Program::named("skald-query-frontend"), Program::Role(Role::QueryFrontend));
        assert_eq!(Program::named("skald-kafka"), Program::Role(Role::Kafka));
        for name in ["skald", "loki", "querier", "skald-read", "skald-querier.old", "skald-1.2.0-linux-x86_64", ""] {
            assert_eq!(Program::named(name), Program::Server, "{name}");
        }
    }

    #[test]
    fn the_program_of_a_role_loads_what_its_target_loads() {
        for role in Role::ALL.into_iter().chain([Role::Kafka]) {
            let target = format!("-target={role}");
            for file in ["{}", "target: write", ZONES, "storage_config: {s3: {bucketnames: logs}}"] {
                let expect = load(Program::Server, &[&target], file);
                assert_eq!(load(Program::Role(role), &[], file), expect, "{role}: {file}");
                assert_eq!(load(Program::Role(role), &[&target], file), expect, "{role}: {file}");
            }
        }
        assert_eq!(load(Program::Role(Role::Querier), &[], ZONES).unwrap().config.roles(), [Role::Querier]);
    }

    #[test]
    fn the_program_of_a_role_refuses_another_target() {
        for target in ["-target=ingester", "--target=all", "-target=querier,ruler"] {
            let error = load(Program::Role(Role::Querier), &[target], "{}").unwrap_err();
            assert!(error.contains("flag -target: skald-querier runs only the role querier"), "{error}");
        }
    }

    #[test]
    fn a_tool_skips_only_the_checks_of_roles() {
        let scheduler = "target: querier\nfrontend_worker: {scheduler_address: 'scheduler:9095'}";
        for file in [ZONES, "target: ruler", "target: []", scheduler] {
            assert!(load(Program::Server, &[], file).is_err(), "{file}");
            let loaded = load(Program::Tool, &[], file).unwrap();
            assert_eq!((loaded.config.roles(), loaded.warnings), (vec![], vec![]), "{file}");
        }
        for file in ["storage_config: {backend: s3}", "compactor: {segment_format: 9}", "limits_config: {typo: 1}"] {
            let error = load(Program::Server, &[], file).unwrap_err();
            assert_eq!(load(Program::Tool, &[], file), Err(error), "{file}");
        }
    }
}
