//! Variables without a value. Their setting silently gets its default, which for some settings opens a port to everyone.

use yaml_serde::Value;

use crate::{Problem, Program, keys::aliases, text::parse_yaml};

/// Stands in for a variable, so that the parser shows which setting it belongs to.
pub(super) const MARK: &str = "__variable_without_a_value__";

/// The settings and blocks that guard Skald's own ports.
const GUARDS: [&str; 8] = [
    "auth",
    "cluster_tls",
    "memberlist.keys_file",
    "server.grpc_tls_config",
    "server.http_listen_address",
    "server.http_tls_config",
    "server.tls_min_version",
    "syslog.listeners.tls_config",
];

/// The blocks that have such settings among others. A variable can stand for all of their keys.
const BLOCKS_WITH_GUARDS: [&str; 2] = ["memberlist", "server"];

/// A variable that is unset or empty, and has no default.
pub(crate) struct Missing {
    /// The file and the line.
    pub(super) location: String,
    pub(super) name: String,
    /// The message of `${NAME:?message}`.
    pub(super) message: Option<String>,
    /// The paths of its settings, as written. An anchor can give it several, and an empty path is an unknown one.
    pub(super) settings: Vec<Vec<String>>,
}

/// Returns the errors and the warnings about the `missing` variables of a file that `program` loads.
pub(crate) fn report(missing: &[Missing], program: Program) -> (Vec<Problem>, Vec<Problem>) {
    let (mut errors, mut warnings) = (Vec::new(), Vec::new());
    for Missing { location, name, message, settings } in missing {
        let guard = settings.iter().find(|path| is_guard(path));
        let mut text = match guard.or(settings.first()).filter(|path| !path.is_empty()) {
            Some(path) => format!("{}: ${{{name}}} has no value", path.join(".")),
            None => format!("${{{name}}} has no value"),
        };
        match message.as_deref() {
            Some("") => {}
            Some(message) => text += &format!(": {message}"),
            None => text += &format!(": set the variable, or write ${{{name}:-}} to allow an empty value"),
        }
        // `skaldctl` opens no port, and often runs without the servers' variables.
        let stops = if guard.is_some() { program != Program::Tool } else { message.is_some() };
        if stops { &mut errors } else { &mut warnings }.push(Problem::new(location, text));
    }
    (errors, warnings)
}

fn is_guard(written: &[String]) -> bool {
    let path = aliases::resolve(written).0.join(".");
    let is_within = |guard: &str| path.strip_prefix(guard).is_some_and(|rest| rest.is_empty() || rest.starts_with('.'));
    GUARDS.into_iter().any(is_within) || BLOCKS_WITH_GUARDS.contains(&path.as_str())
}

/// Returns the paths of the settings that have [`MARK`] in `text`: none if it is in a comment. `None` if `text` is no YAML.
pub(super) fn marked_settings(text: &str) -> Option<Vec<Vec<String>>> {
    let mut found = Vec::new();
    collect_marked(&parse_yaml("", text).ok()?, &[], &mut found);
    Some(found)
}

fn collect_marked(value: &Value, path: &[String], found: &mut Vec<Vec<String>>) {
    match value {
        Value::String(text) if text.contains(MARK) => found.push(path.to_vec()),
        Value::Sequence(items) => items.iter().for_each(|item| collect_marked(item, path, found)),
        Value::Mapping(entries) => {
            for (key, entry) in entries {
                collect_marked(key, path, found);
                let key = key.as_str().unwrap_or_default().to_owned();
                collect_marked(entry, &[path, &[key]].concat(), found);
            }
        }
        Value::Tagged(tagged) => collect_marked(&tagged.value, path, found),
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use crate::{Config, Problem, Program};

    /// Loads `text`, in which only `$SET` has a value. `$EMPTY` and `$BLANK` are set. Returns the errors and the warnings about
    /// variables.
    fn findings(program: Program, text: &str) -> (Vec<String>, Vec<String>) {
        let lookup = |name: &str| match name {
            "SET" => Some("it's".to_owned()),
            "EMPTY" => Some(String::new()),
            "BLANK" => Some(" ".to_owned()),
            _ => None,
        };
        let flags = ["-config.file=c.yaml", "-config.expand-env"].map(str::to_owned);
        let (errors, warnings) = match Config::load_with(program, flags, lookup, |_| Ok(text.to_owned())) {
            Ok(loaded) => (Vec::new(), loaded.warnings),
            Err(error) => (error.problems, error.warnings),
        };
        let texts = |all: Vec<Problem>| all.iter().map(ToString::to_string).filter(|it| it.contains("${")).collect();
        (texts(errors), texts(warnings))
    }

    #[test]
    fn a_guard_of_a_port_stops_a_server_and_only_warns_the_tool() {
        for (text, setting) in [
            ("auth:\n  users_file: $V", "auth.users_file"),
            ("auth: {users_file: '$V'}", "auth.users_file"),
            ("auth: {users_file: \"$V/users.yaml\"}", "auth.users_file"),
            ("auth:\n  users_file: >-\n    $V", "auth.users_file"),
            ("auth:\n  users_file: !!str $V", "auth.users_file"),
            ("auth: {jwt: {issuer: $V}}", "auth.jwt.issuer"),
            ("auth: {jwt: {authorized_party: [$V]}}", "auth.jwt.authorized_party"),
            ("auth: $V", "auth"),
            ("server: $V", "server"),
            ("server:\n  log_level: info\n  $V\n  log_format: json", "server"),
            ("server: {http_listen_address: $V}", "server.http_listen_address"),
            ("server: {http_tls_config: {cert_file: $V}}", "server.http_tls_config.cert_file"),
            ("server: {grpc_tls_config: {client_auth_type: $V}}", "server.grpc_tls_config.client_auth_type"),
            ("server: {tls_min_version: $V}", "server.tls_min_version"),
            ("cluster_tls: {enabled: $V}", "cluster_tls.enabled"),
            ("frontend: {grpc_client_config: {tls_enabled: $V}}", "frontend.grpc_client_config.tls_enabled"),
            ("memberlist: {keys_file: $V}", "memberlist.keys_file"),
            ("syslog: {listeners: [{tls_config: {ca_file: $V}}]}", "syslog.listeners.tls_config.ca_file"),
            ("common: {path_prefix: &a '$V'}\nauth: {users_file: *a}", "auth.users_file"),
            ("common: {path_prefix: '${SET}'}\nauth: {users_file: $V}", "auth.users_file"),
            ("# ${UNSET:=a} ${EMPTY:=a}\nauth: {users_file: $V}", "auth.users_file"),
            ("# write ${ and a name\nauth: {users_file: $V}", "auth.users_file"),
        ] {
            for (name, form) in [("UNSET", ""), ("EMPTY", ""), ("UNSET", ":?")] {
                let line = 1 + text.split_once("$V").unwrap().0.matches('\n').count();
                let expect = format!("c.yaml line {line}: {setting}: ${{{name}}} has no value");
                let text = text.replace("$V", &format!("${{{name}{form}}}"));
                let (errors, warnings) = findings(Program::Server, &text);
                assert!(matches!(&errors[..], [error] if error.starts_with(&expect)), "{text}: {errors:?}");
                assert!(warnings.is_empty(), "{text}: {warnings:?}");
                assert_eq!(findings(Program::Tool, &text), (Vec::new(), errors), "{text}");
            }
        }
    }

    #[test]
    fn blanks_are_no_value() {
        let (errors, _) = findings(Program::Server, "auth:\n  users_file: ${BLANK}");
        assert!(matches!(&errors[..], [error] if error.contains("${BLANK} has no value")), "{errors:?}");
    }

    #[test]
    fn other_settings_get_a_warning() {
        for (text, start) in [
            ("ruler:\n  alertmanager_url: $V", "line 2: ruler.alertmanager_url: "),
            ("limits_config: {retention_period: $V}", "line 1: limits_config.retention_period: "),
            ("auth_enabled: $V", "line 1: auth_enabled: "),
            ("server: {log_level: $V}", "line 1: server.log_level: "),
            ("cache: {redis: {password: '$V'}}", "line 1: cache.redis.password: "),
            ("memberlist:\n  join_members:\n    - a\n    $V", "line 4: "),
            ("auth_enabled: true\n$V", "line 2: "),
        ] {
            for name in ["UNSET", "EMPTY"] {
                let text = text.replace("$V", &format!("${{{name}}}"));
                let remedy = format!("set the variable, or write ${{{name}:-}} to allow an empty value");
                let expect = format!("c.yaml {start}${{{name}}} has no value: {remedy}");
                assert_eq!(findings(Program::Server, &text), (Vec::new(), vec![expect]), "{text}");
            }
        }
    }

    #[test]
    fn a_required_variable_stops_with_its_message() {
        for program in [Program::Server, Program::Tool] {
            let expect = "c.yaml line 1: common.path_prefix: ${EMPTY} has no value: see: the wiki".to_owned();
            assert_eq!(findings(program, "common: {path_prefix: ${EMPTY:?see: the wiki}}"), (vec![expect], Vec::new()));
        }
    }

    #[test]
    fn defaults_comments_and_groups_are_not_reported() {
        for text in [
            "auth: {users_file: '${SET}'}",
            "auth: {users_file: '${SET:?a}'}",
            "auth: {users_file: '${UNSET:-}'}",
            "auth: {users_file: '${EMPTY:-a}'}",
            "common: {path_prefix: '${UNSET:=a}'}\nauth: {users_file: '${UNSET}/b'}",
            "auth:\n  # users_file: ${UNSET}\n  # ${UNSET:?a}",
            "auth: {users_file: a} # ${UNSET}",
            "limits_config:\n  ingestion_rules:\n    - {name: a, action: replace, regex: '(?P<n>a)', replacement: '${n}${1}'}",
        ] {
            assert_eq!(findings(Program::Server, text), (Vec::new(), Vec::new()), "{text}");
        }
    }
}
