//! `users`: creates, changes and lists entries of the users file, without a server.

mod file;

use std::{
    collections::BTreeMap,
    io::{self, IsTerminal},
    path::Path,
};

use anstyle::Style;
use anyhow::{anyhow, ensure};
use serde_json::json;
use skald_access::{ANY_TENANT, Entry, Holder, PasswordHash, Right, TokenHash, Users, new_token};

use crate::{
    cli::{UserArgs, UsersAddArgs, UsersCommand, UsersTokenArgs},
    error::Usage,
    notes, secret,
    session::Session,
    table::{self, Align},
};
use file::UsersFile;

/// Runs `users`.
///
/// # Errors
/// If the user or the file is invalid.
pub(crate) fn run(session: &Session, command: &UsersCommand) -> anyhow::Result<()> {
    match command {
        UsersCommand::Add(args) => add(session, args),
        UsersCommand::Remove(args) => UsersFile::edit(&args.file, args.holder.get(), |_| None),
        UsersCommand::Password(args) => set_password(args),
        UsersCommand::Token(args) => set_token(session, args),
        UsersCommand::List(args) => list(session, &args.file),
    }
}

/// Prints the entry, or with `--file` the token if there is one.
fn add(session: &Session, args: &UsersAddArgs) -> anyhow::Result<()> {
    let token = new_token(rand::random());
    let mut entry = Entry {
        tenants: args.tenants.clone(),
        rights: args.rights.clone(),
        selectors: selectors(&args.selectors)?,
        ..Entry::default()
    };
    match args.holder.get() {
        Holder::User(name) => {
            entry.name = Some(name.to_owned());
            entry.tokens.push(TokenHash::of(token.as_bytes()).to_string());
        }
        Holder::Subject(name) => entry.subject = Some(name.to_owned()),
        Holder::Group(name) => entry.group = Some(name.to_owned()),
    }
    // Validate the entry before prompting for a password.
    Users::parse(&file::to_yaml(std::slice::from_ref(&entry))).map_err(Usage)?;
    warn_of_unlisted_tenants(&entry);
    if entry.name.is_some() && !args.token {
        entry.password = Some(password()?.as_str().to_owned());
        entry.tokens.clear();
    }
    let Some(file) = &args.file else {
        if args.token {
            notes::print(&format!("The token, which is not shown again: {token}"));
        }
        return session.print([&entry], entry.to_yaml());
    };
    UsersFile::append(file, entry)?;
    if args.token { print_token(session, &token) } else { Ok(()) }
}

fn print_token(session: &Session, token: &str) -> anyhow::Result<()> {
    session.print([json!({"token": token})], format!("{token}\n"))
}

/// Warns of selectors that close all other tenants, because the server cannot tell their tenant from a mistyped one.
fn warn_of_unlisted_tenants(entry: &Entry) {
    let Some(holder) = entry.holder() else { return };
    for tenant in entry.selectors.keys().filter(|tenant| *tenant != ANY_TENANT && !entry.tenants.contains(tenant)) {
        notes::print(&format!(
            "warning: {holder} can read only the tenants with a selector, until {tenant:?} is listed beside \"*\""
        ));
    }
}

fn set_password(UserArgs { name, file }: &UserArgs) -> anyhow::Result<()> {
    // Look for the user before prompting.
    UsersFile::read(file)?.position(Holder::User(name))?;
    let password = Some(password()?.as_str().to_owned());
    UsersFile::edit(file, Holder::User(name), |entry| Some(Entry { password, ..entry }))
}

/// Prints the new token, if there is one.
fn set_token(session: &Session, args: &UsersTokenArgs) -> anyhow::Result<()> {
    let token = (!args.drop_old).then(|| new_token(rand::random()));
    UsersFile::edit(&args.target.file, Holder::User(&args.target.name), |mut entry| {
        entry.tokens.extend(token.iter().map(|token| TokenHash::of(token.as_bytes()).to_string()));
        if !args.keep_old {
            entry.tokens = Vec::from_iter(entry.tokens.pop());
        }
        Some(entry)
    })?;
    token.map_or(Ok(()), |token| print_token(session, &token))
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

fn list(session: &Session, path: &Path) -> anyhow::Result<()> {
    let mut file = UsersFile::read(path)?;
    if !file.entries.is_empty() {
        file.check()?;
    }
    file.entries.sort_by(|a, b| a.holder().cmp(&b.holder()));
    file.entries.iter().for_each(warn_of_unlisted_tenants);
    let headings = ["NAME", "TENANTS", "RIGHTS", "SELECTORS"].map(|head| (head, Align::Left));
    let text = table::render(&headings, &file.entries.iter().filter_map(row).collect::<Vec<_>>(), Style::new());
    let without_hashes = file.entries.into_iter().map(|entry| Entry { password: None, tokens: Vec::new(), ..entry });
    session.print(without_hashes, text)
}

fn row(entry: &Entry) -> Option<Vec<table::Cell>> {
    let name = match entry.holder()? {
        Holder::User(name) => name.to_owned(),
        other => other.to_string(),
    };
    let rights: Vec<_> = entry.rights.iter().copied().map(Right::name).collect();
    let selectors: Vec<_> = entry.selectors.iter().map(|(tenant, selector)| format!("{tenant}={selector}")).collect();
    let cells = [name, entry.tenants.join(","), rights.join(","), selectors.join(" ")];
    Some(cells.map(|text| (if text.is_empty() { "-".to_owned() } else { text }, Style::new())).to_vec())
}
