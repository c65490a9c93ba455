//! The command line of `skaldctl`: words without quotes, and help that begins short.

use std::ffi::OsString;

use clap::{Arg, ArgAction, CommandFactory, FromArgMatches};

use crate::cli::Cli;

/// The commands whose query may be several arguments.
const SEARCHING: [&str; 6] = ["query", "export", "tail", "stats", "patterns", "contrast"];
const WORDS: &str = "words";

/// The general options that the short help of every command lists.
const COMMON: [&str; 4] = ["addr", "org_id", "output", "quiet"];

/// Parses `arguments`, of which the first is the program.
///
/// # Errors
/// If they are invalid, or ask for the help or the version.
pub(crate) fn parse(arguments: impl Iterator<Item = impl Into<OsString> + Clone>) -> Result<Cli, clap::Error> {
    let matches = definition().try_get_matches_from(arguments)?;
    let mut cli = Cli::from_arg_matches(&matches)?;
    let searching = matches.subcommand().filter(|(name, _)| SEARCHING.contains(name));
    let words = searching.and_then(|(_, matches)| matches.get_many::<String>(WORDS));
    if let (Some(words), Some((query, _))) = (words, cli.command.search()) {
        query.extend(words.flat_map(|word| [" ", word]));
    }
    Ok(cli)
}

pub(crate) fn definition() -> clap::Command {
    let help = |name: &'static str, action| Arg::new(name).long(name).action(action).global(true);
    let words =
        Arg::new(WORDS).value_name("WORDS").num_args(0..).help("More words of a plain search").help_heading(None);
    Cli::command()
        .mut_args(|arg| {
            let is_rare = !COMMON.contains(&arg.get_id().as_str());
            arg.hide_short_help(is_rare)
        })
        .disable_help_flag(true)
        .arg(help("help", ArgAction::HelpShort).short('h').help("Print help").help_heading("Help"))
        .arg(
            help("help-all", ArgAction::HelpLong)
                .help("Also list the options for logins, TLS, times and colours")
                .help_heading("Help"),
        )
        .mut_subcommands(|command| if SEARCHING.contains(&command.get_name()) { command.arg(&words) } else { command })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn words_need_no_quotes() {
        for name in SEARCHING {
            let mut cli = parse(format!("skaldctl {name} invalid --since 5m user -- -root").split(' ')).unwrap();
            assert_eq!(cli.command.search().unwrap().0, "invalid user -root");
        }
    }

    #[test]
    fn help_begins_short() {
        let help = |flag| parse(["skaldctl", "query", flag].into_iter()).unwrap_err().to_string();
        assert!(help("--help").contains("--limit") && !help("--help").contains("--ca-cert"));
        assert!(help("--help-all").contains("--ca-cert"));
    }
}
