//! The warning that Loki's configuration file is mounted, but not read.
//!
//! Some Compose files rely on the default command of Loki's image, which names that file. Skald would run without a
//! configuration there, and store its data outside their volume.

use std::path::Path;

use skald_config::{Loaded, Problem};

const LOKIS_FILE: &str = "/etc/loki/local-config.yaml";

/// The warning for the log and for `-verify-config`.
pub(crate) fn warning(loaded: &Loaded) -> Option<Problem> {
    warning_about(loaded, Path::new(LOKIS_FILE))
}

fn warning_about(loaded: &Loaded, file: &Path) -> Option<Problem> {
    let name = file.display();
    let text = format!("{name} is not read, because no flag names it: add -config.file={name}");
    (loaded.file.is_none() && file.is_file()).then(|| Problem::new("", text))
}

#[cfg(test)]
mod tests {
    use skald_config::{Config, Program};

    use super::*;

    #[test]
    fn only_an_existing_file_is_reported_and_only_if_none_is_named() {
        let existing = tempfile::NamedTempFile::new().unwrap();
        let missing = existing.path().with_extension("missing");
        for (flag, file, warns) in
            [(None, existing.path(), true), (None, &missing, false), (Some("-config.file=c"), existing.path(), false)]
        {
            let loaded = Config::load_with(Program::Server, flag.map(str::to_owned), |_| None, |_| Ok("{}".to_owned()));
            assert_eq!(warning_about(&loaded.unwrap(), file).is_some(), warns, "{flag:?} {file:?}");
        }
    }
}
