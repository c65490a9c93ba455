//! `users`: creates and lists entries of the users file, without a server.

use std::{
    collections::BTreeMap,
    fs,
    io::{self, IsTerminal, Write},
    path::Path,
};

use anstyle::Style;
use anyhow::{Context, anyhow, ensure};
use skald_access::{ANY_TENANT, Entry, PasswordHash, Right, TokenHash, User, Users, new_token};

use crate::{
    cli::{UsersAddArgs, UsersCommand},
    error::{Usage, mark_closed_output},
    notes, secret,
    table::{self, Align},
};

/// Start of a users file, before the entries.
const HEAD: &str = "users:\n";

/// Runs `users`.
///
/// # Errors
/// If the user or the file is invalid.
pub(crate) fn run(command: &UsersCommand) -> anyhow::Result<()> {
    let text = match command {
        UsersCommand::Add(args) => add(args)?,
        UsersCommand::List(args) => list(&args.file)?,
    };
    Ok(io::stdout().write_all(text.as_bytes()).map_err(mark_closed_output)?)
}

/// Returns the text to print: the entry, or with `--file` the token if there is one.
fn add(args: &UsersAddArgs) -> anyhow::Result<String> {
    let token = new_token(rand::random());
    let mut entry = Entry {
        name: args.name.clone(),
        password: None,
        tokens: vec![TokenHash::of(token.as_bytes()).to_string()],
        tenants: args.tenants.clone(),
        rights: args.rights.clone(),
        selectors: selectors(&args.selectors)?,
    };
    // Validate the entry before prompting for a password.
    Users::parse(&format!("{HEAD}{}", entry.to_yaml())).map_err(Usage)?;
    if !args.token {
        (entry.password, entry.tokens) = (Some(password()?.as_str().to_owned()), Vec::new());
    }
    let Some(file) = &args.file else {
        if args.token {
            notes::print(&format!("The token, which is not shown again: {token}"));
        }
        return Ok(entry.to_yaml());
    };
    append(file, &entry).with_context(|| format!("cannot add to {}", file.display()))?;
    Ok(if args.token { format!("{token}\n") } else { String::new() })
}

fn password() -> anyhow::Result<PasswordHash> {
    let password = secret::prompt("Password")?;
    ensure!(!io::stdin().is_terminal() || secret::prompt("The same again")? == password, "the passwords differ");
    PasswordHash::new(&password, rand::random()).map_err(|error| anyhow!(error))
}

fn selectors(options: &[String]) -> anyhow::Result<BTreeMap<String, String>> {
    let mut selectors = BTreeMap::new();
    for text in options {
        let (tenant, selector) = match text.split_once('=') {
            Some(pair) if !text.trim_start().starts_with('{') => pair,
            _ => (ANY_TENANT, text.as_str()),
        };
        if selectors.insert(tenant.to_owned(), selector.to_owned()).is_some() {
            return Err(Usage(format!(
                "{tenant:?} has two selectors; one may name several values, as in {{app=~\"a|b\"}}"
            ))
            .into());
        }
    }
    Ok(selectors)
}

/// Appends the entry, which preserves the file's comments, owner and mode.
fn append(file: &Path, entry: &Entry) -> anyhow::Result<()> {
    let before = match fs::read_to_string(file) {
        Ok(text) if !text.trim().is_empty() => text,
        Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error.into()),
        Err(_) => return secret::write_private(file, &format!("{HEAD}{}", entry.to_yaml())),
        Ok(_) => return Ok(fs::write(file, format!("{HEAD}{}", entry.to_yaml()))?),
    };
    let first = before.lines().find(|line| line.trim_start().starts_with("- ")).unwrap_or_default();
    let indent = &first[..first.len() - first.trim_start().len()];
    let mut more = if before.ends_with('\n') { String::new() } else { "\n".to_owned() };
    more.extend(entry.to_yaml().lines().flat_map(|line| [indent, line, "\n"]));
    Users::parse(&format!("{before}{more}")).map_err(|error| anyhow!(error))?;
    Ok(fs::OpenOptions::new().append(true).open(file)?.write_all(more.as_bytes())?)
}

fn list(file: &Path) -> anyhow::Result<String> {
    let text = fs::read_to_string(file).with_context(|| format!("cannot read {}", file.display()))?;
    let users = Users::parse(&text).map_err(|error| anyhow!("{}: {error}", file.display()))?;
    let mut users: Vec<&User> = users.iter().collect();
    users.sort_by_key(|user| user.name());
    let row = |user: &&User| {
        let cells = [
            user.name().to_owned(),
            user.tenants().collect::<Vec<_>>().join(","),
            user.rights().map(Right::name).collect::<Vec<_>>().join(","),
            user.selectors().map(|(tenant, bound)| format!("{tenant}={bound}")).collect::<Vec<_>>().join(" "),
        ];
        cells.map(|text| (if text.is_empty() { "-".to_owned() } else { text }, Style::new())).to_vec()
    };
    let headings = ["NAME", "TENANTS", "RIGHTS", "SELECTORS"].map(|head| (head, Align::Left));
    Ok(table::render(&headings, &users.iter().map(row).collect::<Vec<_>>(), Style::new()))
}
