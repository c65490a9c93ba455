//! The build profile of this program, and the command that starts `skaldctl`.

use std::{
    env,
    path::{Path, PathBuf},
};

/// The warning of a build without `--release`.
pub(crate) const SLOW_BUILD: Option<&str> = match cfg!(debug_assertions) {
    true => Some("Not fully optimised. For real work and for measurements, build with --release."),
    false => None,
};

/// True if `cargo xtask run` has started this server, and builds `skaldctl` beside it meanwhile.
pub(crate) fn client_follows() -> bool {
    env::var_os("SKALD_CLIENT_FOLLOWS").is_some()
}

/// The location of `skaldctl`.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Skaldctl {
    /// On the `PATH`, or not known.
    ByName,
    /// In this folder beside the server, and not on the `PATH`.
    In(PathBuf),
    /// Not built, because `cargo run` builds only the server.
    Unbuilt,
}

impl Skaldctl {
    pub(crate) async fn find() -> Self {
        let search = || {
            let server = env::current_exe().ok()?;
            let path: Vec<_> = env::split_paths(&env::var_os("PATH").unwrap_or_default()).collect();
            Some(Self::find_in(&path, server.parent()?, client_follows(), env::var_os("CARGO").is_some()))
        };
        skald_runtime::blocking(search).await.ok().flatten().unwrap_or(Self::ByName)
    }

    fn find_in(path: &[PathBuf], own_folder: &Path, follows: bool, is_run_by_cargo: bool) -> Self {
        let has_it = |folder: &Path| folder.join("skaldctl").is_file() || follows && folder == own_folder;
        if path.iter().any(|folder| has_it(folder)) {
            Self::ByName
        } else if has_it(own_folder) {
            Self::In(own_folder.to_owned())
        } else if is_run_by_cargo {
            Self::Unbuilt
        } else {
            Self::ByName
        }
    }

    /// The words that start it in a shell.
    pub(crate) fn command(&self) -> String {
        match self {
            Self::ByName => "skaldctl".to_owned(),
            Self::In(folder) => quoted(&folder.join("skaldctl")),
            Self::Unbuilt if SLOW_BUILD.is_some() => "cargo run --bin skaldctl --".to_owned(),
            Self::Unbuilt => "cargo run --release --bin skaldctl --".to_owned(),
        }
    }

    /// The shell command after which the plain name works, as error messages and the manual use it.
    pub(crate) fn setup(&self) -> Option<String> {
        match self {
            Self::ByName => None,
            Self::In(folder) => Some(format!("export PATH={}:\"$PATH\"", quoted(folder))),
            Self::Unbuilt => Some(format!("alias skaldctl='{}'", self.command())),
        }
    }
}

/// `path` as one word of a shell.
pub(crate) fn quoted(path: &Path) -> String {
    let text = path.display().to_string();
    let is_word = text.chars().all(|c| c.is_alphanumeric() || "/._-".contains(c));
    if is_word { text } else { format!("'{}'", text.replace('\'', r"'\''")) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_plain_name_is_used_unless_another_way_is_needed_and_known() {
        let folder = tempfile::tempdir().unwrap();
        let (with, without) = (folder.path(), &*folder.path().join("other"));
        std::fs::write(with.join("skaldctl"), "").unwrap();
        for (path, own_folder, follows, is_run_by_cargo, expect) in [
            (with, with, false, true, Skaldctl::ByName),
            (without, with, false, true, Skaldctl::In(with.to_owned())),
            (without, without, false, true, Skaldctl::Unbuilt),
            (without, without, false, false, Skaldctl::ByName),
            (Path::new("/no-such-folder"), without, true, true, Skaldctl::In(without.to_owned())),
            (without, without, true, true, Skaldctl::ByName),
        ] {
            assert_eq!(Skaldctl::find_in(&[path.to_owned()], own_folder, follows, is_run_by_cargo), expect);
        }
    }

    #[test]
    fn a_folder_stays_one_word() {
        let skaldctl = Skaldctl::In("/ann's $src".into());
        assert_eq!(skaldctl.command(), r"'/ann'\''s $src/skaldctl'");
        assert_eq!(skaldctl.setup().unwrap(), r#"export PATH='/ann'\''s $src':"$PATH""#);
    }
}
