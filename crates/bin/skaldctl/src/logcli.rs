//! The command line of Loki's `logcli`, for scripts that call this program by that name.
//!
//! The commands are those of `cli`. This module adds the spellings, flags and defaults in which `logcli` differs, and
//! chooses its output.

use std::{env, ffi::OsString, fs, io::Write, path::Path};

use anyhow::{Context, anyhow, bail, ensure};
use clap::{Arg, ArgAction, ArgMatches, CommandFactory, FromArgMatches, Id, builder::Resettable, error::ErrorKind};

use crate::{
    access::non_empty,
    cli::{Cli, Command, DeleteCommand, RANGE_START, RangeArgs},
    error::mark_closed_output,
    notes, terminal,
    values::Moment,
};

const NAME: &str = "logcli";

/// The commands that the help lists. The others work too.
const COMMANDS: [&str; 10] = [
    "query",
    "instant-query",
    "labels",
    "series",
    "format",
    "stats",
    "volume",
    "volume-range",
    "detected-fields",
    "delete",
];

/// Flags with which `logcli` reads Loki's bucket itself.
const STORE_FLAGS: [&str; 2] = ["store-config", "schema-store"];
const REMOTE_SCHEMA: &str = "remote-schema";

/// Flags for profiles of Go's runtime.
const PROFILE_FLAGS: [&str; 2] = ["cpuprofile", "memprofile"];

/// True if the program was called as `logcli`, or by a name like that of its download, `logcli-linux-amd64`.
pub(crate) fn is_own_name() -> bool {
    let program = env::args_os().next().unwrap_or_default();
    let name = Path::new(&program).file_stem().and_then(|name| name.to_str()).unwrap_or_default();
    name.split('-').next() == Some(NAME)
}

/// Parses `arguments`, of which the first is the program. Returns `None` after it has printed the help or the version.
///
/// # Errors
/// If the arguments are invalid, or ask for something that only `logcli` can do.
pub(crate) fn parse(arguments: impl Iterator<Item = OsString>) -> anyhow::Result<Option<Cli>> {
    let mut definition = definition();
    let words = arguments.map(|word| word.into_string().map_err(|word| anyhow!("{word:?} is not UTF-8")));
    let words = with_files(words.collect::<anyhow::Result<_>>()?, &definition)?;
    let (words, switched_off) = respell(words, &definition)?;
    for id in switched_off {
        // A variable of the environment must not turn it on again.
        if definition.get_arguments().any(|arg| *arg.get_id() == id) {
            definition = definition.mut_arg(id, |arg| arg.env(Resettable::Reset));
        }
    }
    let matches = match definition.try_get_matches_from(words) {
        Ok(matches) => matches,
        Err(error) if error.use_stderr() => bail!("{}", error.to_string().trim_start_matches("error: ").trim_end()),
        Err(error) => {
            let text = match error.kind() {
                ErrorKind::DisplayVersion => format!("{NAME}, version {} (skaldctl)\n", env!("CARGO_PKG_VERSION")),
                _ => error.to_string(),
            };
            terminal::stdout().write_all(text.as_bytes()).map_err(mark_closed_output)?;
            return Ok(None);
        }
    };
    check_flags(&matches)?;
    let mut cli = Cli::from_arg_matches(&matches)?;
    adapt(&mut cli)?;
    Ok(Some(cli))
}

/// The commands of `skaldctl`, with the further flags and the defaults of `logcli`.
fn definition() -> clap::Command {
    let with_value = |name: &'static str| Arg::new(name).long(name).hide(true);
    let switch = |name: &'static str| with_value(name).action(ArgAction::SetTrue);
    let with_store = |command: clap::Command| command.args(STORE_FLAGS.map(with_value)).arg(switch(REMOTE_SCHEMA));
    Cli::command()
        .name(NAME)
        .about("The commands of Loki's logcli, carried out by skaldctl.")
        .args_override_self(true)
        .args(PROFILE_FLAGS.map(|name| with_value(name).global(true)))
        // There is no log whose level it could set.
        .arg(with_value("log.level").global(true))
        .mut_arg("headers", |arg| arg.short('H'))
        // `logcli` waits for as long as the server does.
        .mut_arg("timeout", |arg| arg.default_value("1d"))
        .mut_subcommands(|command| {
            let is_foreign = !COMMANDS.contains(&command.get_name());
            command.hide(is_foreign)
        })
        .mut_subcommand("query", |query| with_store(query).mut_arg("tail", |arg| arg.conflicts_with(Resettable::Reset)))
        .mut_subcommand("instant-query", |query| with_store(query).arg(switch("forward")))
        .mut_subcommand("detected-fields", |fields| {
            fields.arg(with_value("step")).mut_arg("limit", |arg| arg.alias("field-limit").default_value("100"))
        })
        .mut_subcommand("delete", |delete| {
            delete.mut_subcommand("create", |create| create.mut_group(RANGE_START, |start| start.required(false)))
        })
}

/// Finds the flag `--name` in any command.
fn find_flag<'a>(command: &'a clap::Command, name: &str) -> Option<&'a Arg> {
    let has_name =
        |arg: &&Arg| arg.get_long() == Some(name) || arg.get_all_aliases().is_some_and(|all| all.contains(&name));
    command
        .get_arguments()
        .find(has_name)
        .or_else(|| command.get_subcommands().find_map(|inner| find_flag(inner, name)))
}

/// True for a flag whose value is the next word.
fn awaits_value(word: &str, definition: &clap::Command) -> bool {
    let flag = word.strip_prefix("--").and_then(|name| find_flag(definition, name));
    flag.is_some_and(|flag| flag.get_action().takes_values())
}

/// Replaces each `@FILE` with the lines of that file.
fn with_files(words: Vec<String>, definition: &clap::Command) -> anyhow::Result<Vec<String>> {
    let mut all: Vec<String> = Vec::new();
    for word in words {
        let is_value = all.last().is_none_or(|last| awaits_value(last, definition));
        let Some(file) = word.strip_prefix('@').filter(|_| !is_value) else {
            all.push(word);
            continue;
        };
        let text = fs::read_to_string(file).with_context(|| format!("cannot read the arguments in {file}"))?;
        let lines = text.trim_start_matches('\u{feff}').lines();
        all.extend(lines.filter(|line| !line.trim().is_empty() && !line.starts_with('#')).map(str::to_owned));
    }
    Ok(all)
}

/// Rewrites the spellings that `clap` does not know. Also returns the switches that were turned off.
fn respell(words: Vec<String>, definition: &clap::Command) -> anyhow::Result<(Vec<String>, Vec<Id>)> {
    let switch = |name: &str| find_flag(definition, name).filter(|flag| !flag.get_action().takes_values());
    let (mut all, mut switched_off) = (Vec::<String>::new(), Vec::new());
    for word in words {
        let is_value = all.last().is_some_and(|last| awaits_value(last, definition));
        let Some(flag) = word.strip_prefix("--").filter(|_| !is_value) else {
            all.push(word);
            continue;
        };
        let (name, value) = flag.split_once('=').map_or((flag, None), |(name, value)| (name, Some(value)));
        ensure!(!name.starts_with("completion-"), "--{name} is not supported: skaldctl has no completion for shells");
        let negated =
            if find_flag(definition, name).is_some() { None } else { name.strip_prefix("no-").and_then(switch) };
        match (name, value, negated.or(switch(name).filter(|_| value == Some("false")))) {
            (.., Some(off)) => {
                let short = off.get_short().map(|letter| format!("-{letter}"));
                let is_on = |word: &String| {
                    let long = word.strip_prefix("--").and_then(switch);
                    Some(word) == short.as_ref() || long.is_some_and(|long| long.get_id() == off.get_id())
                };
                all.retain(|word| !is_on(word));
                switched_off.push(off.get_id().clone());
            }
            (_, Some("true"), _) if switch(name).is_some() => all.push(format!("--{name}")),
            ("help-long" | "help-man", ..) => all.push("--help".to_owned()),
            // The selector of `series` used to be a flag.
            ("match", ..) => all.extend(value.map(str::to_owned)),
            // Scripts pass on unset variables, which stand for the default.
            ("from" | "to" | "now", Some(""), _) => {}
            _ => all.push(word),
        }
    }
    Ok((all, switched_off))
}

fn check_flags(matches: &ArgMatches) -> anyhow::Result<()> {
    let Some((_, command)) = matches.subcommand() else { return Ok(()) };
    let is_given = |name: &&str| matches!(command.try_get_one::<String>(name), Ok(Some(value)) if !value.is_empty());
    let is_remote = matches!(command.try_get_one::<bool>(REMOTE_SCHEMA), Ok(Some(true)));
    if let Some(name) = STORE_FLAGS.into_iter().find(is_given).or(is_remote.then_some(REMOTE_SCHEMA)) {
        bail!("--{name} is not supported: import Loki's bucket with `skaldctl import loki`, and query the server");
    }
    for name in PROFILE_FLAGS.into_iter().filter(is_given) {
        notes::print(&format!("warning: --{name} has no effect, and no profile is written"));
    }
    Ok(())
}

/// Gives the options the meaning that they have in `logcli`.
fn adapt(cli: &mut Cli) -> anyhow::Result<()> {
    let global = &mut cli.global;
    global.logcli_output = true;
    // A script means the server of its own variables, whatever else its user has set up.
    global.ignores_saved_login = true;
    let server = &mut global.server;
    for (option, name) in [(&mut server.addr, "LOKI_ADDR"), (&mut server.org_id, "LOKI_ORG_ID")] {
        *option =
            non_empty(option).map(str::to_owned).or_else(|| env::var(name).ok().filter(|value| !value.is_empty()));
    }
    server.ignores_proxy_variables = !server.envproxy;
    // `logcli` colours only a terminal.
    global.colored_output = false;
    let is_local = matches!(cli.command, Command::Query(_) | Command::Format(_));
    ensure!(!global.stdin || is_local, "--stdin works only with the command query, and with log queries");
    if let Some(range) = range_of(&mut cli.command) {
        // `--since` counts from now, not from `--to`.
        range.from.get_or_insert(Moment::BeforeNow(range.since));
    }
    Ok(())
}

fn range_of(command: &mut Command) -> Option<&mut RangeArgs> {
    match command {
        Command::Query(args) => Some(&mut args.range),
        Command::Labels(args) => Some(&mut args.range),
        Command::Series(args) => Some(&mut args.range),
        Command::Stats(args) => Some(&mut args.range),
        Command::Volume(args) | Command::VolumeRange(args) => Some(&mut args.range),
        Command::DetectedFields(args) => Some(&mut args.range),
        Command::Delete(DeleteCommand::Create(args)) => Some(&mut args.range),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parsed(text: &str) -> anyhow::Result<Cli> {
        parse(format!("logcli {text}").split(' ').map(OsString::from)).map(Option::unwrap)
    }

    #[test]
    fn definition_is_consistent() {
        definition().debug_assert();
    }

    #[test]
    fn documented_flags_are_accepted() {
        let global = "-q --stats -o=jsonl -zUTC --output-timestamp-format=unixdate --cpuprofile= --addr=http://x --username=u \
            --password @p --ca-cert= --tls-skip-verify --cert= --key= --org-id=t --query-tags=a=b --nocache --bearer-token= \
            --bearer-token-file= --retries=1 --min-backoff=1 --max-backoff=2 --auth-header=X --proxy-url= --compress \
            --envproxy -H a:b";
        let range = "--since=2h --from=2021-01-19T10:00:00Z --to 2021-01-19T20:00:00.5+01:00";
        let labels = "--forward --no-labels --exclude-label=a --exclude-label=b --include-label=c --include-common-labels \
            --labels-length=9 --store-config= --no-remote-schema --schema-store= --colored-output --limit=0";
        let parts = "--parallel-duration=15m --parallel-max-workers=4 --part-path-prefix=p --overwrite-completed-parts \
            --merge-parts --keep-parts";
        for command in [
            format!("query {range} {labels} {parts} --step=1m --interval=1s --batch=9 -t --follow --delay-for=1 q"),
            format!("instant-query {labels} --now=2021-01-19T10:00:00Z q"),
            format!("labels {range} app"),
            format!("series {range} --analyze-labels {{}}"),
            "series --match={} --from= --to=".to_owned(),
            "fmt".to_owned(),
            format!("stats {range} q"),
            format!("volume {range} --limit=1 --targetLabels=a --targetLabels=b --aggregateByLabels q"),
            format!("volume_range {range} --limit=1 --targetLabels=a --step=5m q"),
            format!("detected-fields {range} --field-limit=1 --line-limit=1 --step=10s q field"),
            format!("delete create {range} --max-interval=1h q"),
            "delete create q".to_owned(),
            "delete list".to_owned(),
            "delete cancel --request-id=1 --force".to_owned(),
        ] {
            for text in [format!("{global} {command}"), format!("{command} {global}")] {
                assert_eq!(parsed(&text).err().map(|error| error.to_string()), None, "{text}");
            }
        }
    }

    #[test]
    fn switches_can_be_turned_off() {
        for (flags, expect) in [
            ("-q --forward --no-labels", [true; 3]),
            ("-q --forward --no-labels --no-quiet --forward=false --no-no-labels", [false; 3]),
            ("--no-quiet --quiet=true", [true, false, false]),
        ] {
            let cli = parsed(&format!("query q {flags}")).unwrap();
            let Command::Query(args) = cli.command else { panic!("not a query") };
            assert_eq!([cli.global.quiet, args.forward, args.output.no_labels], expect, "{flags}");
        }
    }

    #[test]
    fn what_cannot_work_is_refused() {
        for (text, expect) in [
            ("query q --store-config=loki.yaml", "--store-config is not supported"),
            ("instant-query q --remote-schema", "--remote-schema is not supported"),
            ("--completion-script-bash", "no completion"),
            ("--stdin labels", "--stdin works only"),
            ("query q --no-such", "unexpected argument"),
            ("query @/no/such/file", "cannot read the arguments"),
        ] {
            let error = parsed(text).unwrap_err().to_string();
            assert!(error.contains(expect), "{text}: {error}");
        }
    }
}
