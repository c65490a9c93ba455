//! `login` and `logout`: a saved server and user for later commands.
//!
//! Passwords are never saved, and for a token file only the path is saved. A token given directly must be sent
//! unchanged, so it is saved, in a file that only its owner can read. Saved credentials are sent only to the saved
//! address.

use std::{
    env, fs,
    io::{self, IsTerminal},
    path::{self, PathBuf},
};

use anyhow::{Context, anyhow};
use serde::{Deserialize, Serialize};

use crate::{
    access::non_empty,
    cli::ServerArgs,
    client::{self, Client},
    error::Usage,
    notes::Notes,
    secret,
};

/// Content of the login file.
#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
struct SavedLogin {
    addr: String,
    org_id: Option<String>,
    username: Option<String>,
    bearer_token: Option<String>,
    bearer_token_file: Option<String>,
    ca_cert: Option<String>,
    cert: Option<String>,
    key: Option<String>,
}

/// Response of `whoami`.
#[derive(Deserialize)]
struct Identity {
    user: Option<String>,
    #[serde(default)]
    tenants: Vec<String>,
    #[serde(default)]
    rights: Vec<String>,
}

fn file() -> Option<PathBuf> {
    let folder = |name| env::var_os(name).filter(|value| !value.is_empty()).map(PathBuf::from);
    Some(folder("XDG_CONFIG_HOME").or_else(|| Some(folder("HOME")?.join(".config")))?.join("skald/login.json"))
}

/// Runs `login`.
///
/// # Errors
/// If the server rejects the credentials or they cannot be saved.
pub(crate) async fn login(mut args: ServerArgs, notes: Notes) -> anyhow::Result<()> {
    let file =
        file().context("neither XDG_CONFIG_HOME nor HOME is set, so the login cannot be saved; set one of them")?;
    let addr = client::base(&args.addr())?;
    if !addr.username().is_empty() || addr.password().is_some() {
        return Err(anyhow!(Usage(
            "the address is saved to a file, so it must not contain credentials; use --username".into()
        )));
    }
    match non_empty(&args.username) {
        Some(name) if non_empty(&args.password).is_none() => {
            args.password = Some(secret::prompt(&format!("Password of {name}"))?)
        }
        None if !has_credentials(&args) => args.bearer_token = Some(secret::prompt("Token")?),
        _ => {}
    }
    let identity: Identity = Client::new(&args)?.get("loki/api/v1/whoami", Vec::new()).await?;
    let owned = |option: &Option<String>| non_empty(option).map(str::to_owned);
    let absolute = |option: &Option<String>| {
        non_empty(option).map(|file| path::absolute(file).map(|file| file.display().to_string())).transpose()
    };
    let saved = SavedLogin {
        addr: addr.to_string(),
        org_id: args.org_id(),
        username: owned(&args.username),
        bearer_token: if non_empty(&args.bearer_token_file).is_some() { None } else { owned(&args.bearer_token) },
        bearer_token_file: absolute(&args.bearer_token_file)?,
        ca_cert: absolute(&args.ca_cert)?,
        cert: absolute(&args.cert)?,
        key: absolute(&args.key)?,
    };
    secret::write_private(&file, &serde_json::to_string_pretty(&saved)?)?;
    notes.print(&match identity.user {
        Some(user) => {
            format!("{user} at {addr}: tenants {}; rights {}", identity.tenants.join(", "), identity.rights.join(", "))
        }
        None => format!("{addr} has no users of its own"),
    });
    notes.print(&match (&saved.username, &saved.bearer_token) {
        (Some(_), _) => "The password is not kept: commands ask for it, or take LOKI_PASSWORD.".to_owned(),
        (None, Some(_)) => format!("The token is kept in {}, which only you can read.", file.display()),
        (None, None) => "The token is read from its file by every command.".to_owned(),
    });
    Ok(())
}

/// Runs `logout`.
///
/// # Errors
/// If the login file exists and cannot be removed.
pub(crate) fn logout() -> anyhow::Result<()> {
    let Some(file) = file() else { return Ok(()) };
    match fs::remove_file(&file) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => {
            Err(error).with_context(|| format!("cannot remove {}", file.display()))
        }
        _ => Ok(()),
    }
}

/// Fills unset options from the saved login, unless `args` name another server. Credentials are filled in only if
/// `needs_user`, with a prompt for the password.
///
/// # Errors
/// If the login file is corrupt, or a password is needed and there is no terminal.
pub(crate) fn apply_saved(args: &mut ServerArgs, needs_user: bool) -> anyhow::Result<()> {
    // An unreadable home directory, as in containers, counts as no login.
    let Some((text, file)) = file().and_then(|file| Some((fs::read_to_string(&file).ok()?, file))) else {
        return Ok(());
    };
    let saved: SavedLogin = serde_json::from_str(&text)
        .map_err(|_| anyhow!("the saved login in {} cannot be parsed; `skaldctl logout` removes it", file.display()))?;
    if args.named_addr().is_some_and(|named| client::base(&named).ok().is_none_or(|named| named.as_str() != saved.addr))
    {
        return Ok(());
    }
    let fill = |option: &mut Option<String>, saved: Option<String>| {
        if non_empty(option).is_none() {
            *option = saved;
        }
    };
    (args.addr, args.org_id) = (Some(saved.addr), args.org_id().or(saved.org_id));
    fill(&mut args.ca_cert, saved.ca_cert);
    if non_empty(&args.cert).is_none() {
        (args.cert, args.key) = (saved.cert, saved.key);
    }
    if has_credentials(args) || !needs_user {
        return Ok(());
    }
    (args.username, args.bearer_token) = (saved.username, saved.bearer_token);
    args.bearer_token_file = saved.bearer_token_file;
    if let (Some(name), None) = (&args.username, non_empty(&args.password)) {
        // Never read the password from stdin, which may hold the lines to push.
        if !io::stderr().is_terminal() {
            return Err(anyhow!(Usage(format!(
                "the password of {name} is not saved, and there is no terminal to ask for it: set LOKI_PASSWORD, or \
                 log in with a token"
            ))));
        }
        args.password = Some(
            rpassword::prompt_password(format!("Password of {name}: "))
                .context("cannot read the password from the terminal")?,
        );
    }
    Ok(())
}

fn has_credentials(args: &ServerArgs) -> bool {
    [&args.username, &args.bearer_token, &args.bearer_token_file].into_iter().any(|option| non_empty(option).is_some())
}
