//! The notice that a configuration file has turned tenants on, and limits down.

use skald_config::{Config, Loaded, Problem};
use skald_server::NO_AUTH_TENANT;

use super::notice::Notice;

const REMEDY: &str = "auth_enabled: false";

/// The warning for the log and for `-verify-config`, unless the file or a flag decides about tenants.
pub(crate) fn warning(loaded: &Loaded) -> Option<Problem> {
    let file = loaded.file.as_ref()?.display().to_string();
    let text = notice(loaded)?.text;
    let text = format!(
        "{text} Add the line `{REMEDY}` to work without tenants, or `auth_enabled: true` to end this warning.{}",
        lowered_limits(&loaded.config)
    );
    Some(Problem::new(file, text))
}

pub(super) fn notice(loaded: &Loaded) -> Option<Notice> {
    let effect = match loaded.config.auth.has_users() {
        true => "users see only the lines of their own tenants",
        false => "pushes and queries without the header X-Scope-OrgID get 401",
    };
    let text = format!(
        "The configuration file does not set auth_enabled, so it is true, as in Loki: {effect}. Lines that were pushed \
         without tenants belong to the tenant {NO_AUTH_TENANT}."
    );
    loaded.file_traits.implies_tenants.then(|| Notice { kind: "tenants", text, remedy: REMEDY.to_owned() })
}

/// A sentence about the limits that are lower than without a file, if there are any.
fn lowered_limits(config: &Config) -> String {
    let (now, default, before) =
        (&config.limits_config, Config::default().limits_config, Config::unconfigured().limits_config);
    macro_rules! lowered {
        ($($key:ident),*) => {
            [$((now.$key == default.$key).then(|| format!("{}: {} (now {})", stringify!($key), before.$key, now.$key))),*]
        };
    }
    let lowered = lowered!(
        ingestion_rate_mb,
        ingestion_burst_size_mb,
        per_stream_rate_limit,
        per_stream_rate_limit_burst,
        max_global_streams_per_user,
        reject_old_samples,
        max_query_length
    );
    let lines: Vec<String> = lowered.into_iter().flatten().collect();
    if lines.is_empty() {
        return String::new();
    }
    format!(" A file also lowers limits, which these lines in limits_config restore: {}", lines.join(", "))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn warned(file: &str) -> Option<String> {
        let loaded = Config::load_with(
            skald_config::Program::Server,
            ["-config.file=c.yaml".to_owned()],
            |_| None,
            |_| Ok(file.to_owned()),
        );
        warning(&loaded.expect("a valid file")).map(|warning| warning.to_string())
    }

    #[test]
    fn the_warning_names_what_changed_and_what_restores_it() {
        let text = warned("limits_config: {max_global_streams_per_user: 9}").expect("a warning");
        for part in ["c.yaml: ", "get 401", "tenant fake", "`auth_enabled: false`", "ingestion_rate_mb: 64 (now 4)"] {
            assert!(text.contains(part), "{part} in {text}");
        }
        assert!(!text.contains("max_global_streams_per_user"), "{text}");
        assert_eq!(warned("auth_enabled: true"), None);
        assert_eq!(warned("auth_enabled: false"), None);
    }
}
