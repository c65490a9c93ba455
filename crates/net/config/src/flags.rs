//! The command line, in the style of Go: one or two dashes, and `-name=value` or `-name value`.
//!
//! A few flags select a command. Every other flag is a setting, named either as in Loki or by its path in the file,
//! with dots between blocks and dashes or underscores between words.

use crate::Problem;

/// The action selected on the command line.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Command {
    /// Run the roles of `target`.
    #[default]
    Run,
    /// Validate the configuration and exit.
    VerifyConfig,
    /// Print the version and exit.
    Version,
    /// Print [`HELP`] and exit.
    Help,
    /// Print the values of `-target` and exit.
    ListTargets,
    /// Ask a running process whether it is ready, and exit.
    Health,
}

/// The text of `-help`.
pub const HELP: &str = "\
Usage: skald [flags]

  -config.file <path>       YAML file to read; of several, separated by commas, the first that exists
  -config.expand-env        replace ${VAR}, ${VAR:-default} and the like in the file
  -target <roles>           roles of this process, separated by commas, or a group: read, write, backend, all (default)
  -verify-config            check the configuration and exit with 0 or 1
  -print-config-stderr      print the effective configuration before starting
  -list-targets             print the names -target accepts
  -health                   ask a running process whether it is ready, and exit with 0 or 1
  -health.url <url>         the URL that -health requests (default http://localhost:3100/ready)
  -version                  print the version
  -help                     print this text
  -<block>.<key>=<value>    any setting of the file, such as -server.http_listen_port=3200

The programs skald-distributor, skald-ingester and so on behave like skald -target=<role>.
Flags take one dash or two; '-' and '_' in setting names are the same.
Without -config.file: everything in one process, data below ./data, a single tenant.
Without users, peers or Loki's schema_config, it listens on 127.0.0.1;
-server.http_listen_address=0.0.0.0 opens it.
";

/// The parsed command line.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Flags {
    pub(crate) command: Command,
    /// Candidate configuration files. The first one that exists is read.
    pub(crate) files: Vec<String>,
    pub(crate) expand_env: bool,
    pub(crate) print_config: bool,
    pub(crate) health_url: Option<String>,
    pub(crate) settings: Vec<Setting>,
}

/// A setting given as a flag.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Setting {
    /// The flag as written, without its leading dashes.
    pub(crate) flag: String,
    pub(crate) value: String,
}

/// Parses `args`, which exclude the program's name.
///
/// # Errors
/// One problem for each invalid argument.
pub(crate) fn parse(args: impl IntoIterator<Item = String>) -> Result<Flags, Vec<Problem>> {
    let mut flags = Flags::default();
    let mut problems = Vec::new();
    let mut args = args.into_iter().peekable();
    while let Some(arg) = args.next() {
        let Some(body) = arg.strip_prefix("--").or_else(|| arg.strip_prefix('-')).filter(|b| !b.is_empty()) else {
            problems.push(Problem::new("", format!("unexpected argument '{arg}': flags begin with a dash")));
            continue;
        };
        let (name, inline) = match body.split_once('=') {
            Some((name, value)) => (name, Some(value.to_owned())),
            None => (body, None),
        };
        let location = || format!("flag -{name}");
        let mut switch = |inline: &Option<String>| match inline.as_deref() {
            None | Some("true") => true,
            Some("false") => false,
            Some(other) => {
                problems.push(Problem::new(format!("flag -{name}"), format!("'{other}' is neither true nor false")));
                false
            }
        };
        let command = match name {
            "verify-config" => Some(Command::VerifyConfig),
            "version" => Some(Command::Version),
            "help" | "h" => Some(Command::Help),
            "list-targets" => Some(Command::ListTargets),
            "health" => Some(Command::Health),
            _ => None,
        };
        if let Some(command) = command {
            if switch(&inline) {
                flags.command = command;
            }
            continue;
        }
        match name {
            "config.expand-env" => flags.expand_env = switch(&inline),
            "print-config-stderr" | "log-config-reverse-order" => flags.print_config = switch(&inline),
            _ => {
                // As in Go, a flag without a value is a switch. Unlike in Go, the next argument becomes the value
                // unless it looks like a flag, as people expect of `-target ingester`.
                let value = inline.or_else(|| args.next_if(|next| !next.starts_with('-')));
                if name == "config.file" {
                    match value {
                        Some(files) => flags.files = files.split(',').map(|f| f.trim().to_owned()).collect(),
                        None => problems.push(Problem::new(location(), "needs a path")),
                    }
                } else if matches!(name, "c" | "config" | "config-file" | "config_file") {
                    problems.push(Problem::new(location(), "unknown flag, did you mean -config.file?"));
                } else if name == "health.url" {
                    match value {
                        Some(url) => flags.health_url = Some(url),
                        None => problems.push(Problem::new(location(), "needs a URL")),
                    }
                } else {
                    let value = value.unwrap_or_else(|| "true".to_owned());
                    flags.settings.push(Setting { flag: name.to_owned(), value });
                }
            }
        }
    }
    if problems.is_empty() { Ok(flags) } else { Err(problems) }
}

#[cfg(test)]
mod tests {
    use super::{Command, Flags, parse};

    fn of(args: &str) -> Result<Flags, String> {
        parse(args.split_whitespace().map(str::to_owned)).map_err(|problems| problems[0].to_string())
    }

    #[test]
    fn dashes_values_and_switches() {
        for args in ["-config.file=a.yaml,b.yaml", "--config.file=a.yaml,b.yaml", "-config.file a.yaml,b.yaml"] {
            assert_eq!(of(args).unwrap().files, ["a.yaml", "b.yaml"], "{args}");
        }
        for (args, command) in [
            ("-version", Command::Version),
            ("--help", Command::Help),
            ("-h", Command::Help),
            ("-list-targets", Command::ListTargets),
            ("-verify-config -config.file=x", Command::VerifyConfig),
            ("-verify-config=false", Command::Run),
            ("-health -health.url=http://a", Command::Health),
            ("", Command::Run),
        ] {
            assert_eq!(of(args).unwrap().command, command, "{args}");
        }
        assert_eq!(of("--health.url http://a -health").unwrap().health_url.unwrap(), "http://a");
        assert!(of("-config.expand-env").unwrap().expand_env);
        assert!(!of("-config.expand-env=false").unwrap().expand_env);
        assert!(of("-print-config-stderr=true").unwrap().print_config);
    }

    #[test]
    fn settings() {
        for (args, flag, value) in [
            ("-target=ingester", "target", "ingester"),
            ("-target ingester,querier", "target", "ingester,querier"),
            ("--ingester.wal.dir=/x=y", "ingester.wal.dir", "/x=y"),
            ("-auth_enabled", "auth_enabled", "true"),
        ] {
            let flags = of(args).unwrap();
            assert_eq!(flags.settings.len(), 1, "{args}");
            assert_eq!((flags.settings[0].flag.as_str(), flags.settings[0].value.as_str()), (flag, value));
        }
    }

    #[test]
    fn invalid_arguments() {
        let cases = [
            ("ingester", "unexpected argument 'ingester'"),
            ("-", "unexpected argument '-'"),
            ("-version=maybe", "neither true nor false"),
            ("-config.file", "needs a path"),
        ];
        for (args, text) in cases {
            let error = of(args).unwrap_err();
            assert!(error.contains(text), "{args}: {error}");
        }
    }
}
