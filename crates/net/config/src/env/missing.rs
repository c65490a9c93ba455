//! Variables without a value. Their setting would get its default, which may open a port, name another store or shorten
//! the retention. So each of them stops a server.

use std::fmt;

use yaml_serde::Value;

use crate::text::parse_yaml;

/// Stands in for a variable, so that the parser shows which setting it belongs to.
pub(super) const MARK: &str = "__variable_without_a_value__";

/// A variable that is unset or empty, and has no default. Displays as the message about it.
pub(super) struct Missing<'a> {
    pub(super) name: &'a str,
    /// The message of `${NAME:?message}`.
    pub(super) message: Option<&'a str>,
    /// The path of its setting, as written. Empty if the setting is unknown.
    pub(super) setting: Vec<String>,
}

impl fmt::Display for Missing<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { name, message, setting } = self;
        if !setting.is_empty() {
            write!(f, "{}: ", setting.join("."))?;
        }
        write!(f, "${{{name}}} has no value")?;
        if let Some(message) = message.filter(|message| !message.is_empty()) {
            return write!(f, ": {message}");
        }
        if setting.last().is_some_and(|key| key == "replacement" || key == "target_label") {
            write!(f, ", and no regex has a group '{name}'")?;
        }
        write!(f, ": set the variable, or write ${{{name}:-}} to allow an empty value")
    }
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
    use crate::{Config, Problem, Program, Role, keys::schema};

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

    /// Asserts that `text` stops every server with the one error `expect`, which is a warning for `skaldctl`.
    fn assert_stops_servers_and_warns_the_tool(text: &str, expect: &str) {
        let found = vec![expect.to_owned()];
        for server in [Program::Server, Program::Role(Role::Querier)] {
            assert_eq!(findings(server, text), (found.clone(), Vec::new()), "{text}");
        }
        assert_eq!(findings(Program::Tool, text), (Vec::new(), found), "{text}");
    }

    fn without_value(name: &str) -> String {
        format!("${{{name}}} has no value: set the variable, or write ${{{name}:-}} to allow an empty value")
    }

    #[test]
    fn every_setting_needs_a_value_or_a_default() {
        let settings = schema::leaves(&schema::of(&Config::default()));
        assert!(settings.iter().any(|setting| setting == "storage_config.s3.bucketnames"));
        for setting in settings {
            let with = |variable: &str| {
                setting.rsplit('.').fold(format!("'{variable}'"), |inner, key| format!("{{{key}: {inner}}}"))
            };
            let expect = format!("c.yaml line 1: {setting}: {}", without_value("UNSET"));
            assert_eq!(findings(Program::Server, &with("${UNSET}")), (vec![expect.clone()], Vec::new()));
            assert_eq!(findings(Program::Tool, &with("${UNSET}")), (Vec::new(), vec![expect]));
            assert_eq!(findings(Program::Server, &with("${UNSET:-}")), (Vec::new(), Vec::new()), "{setting}");
        }
    }

    #[test]
    fn every_place_in_the_syntax_counts() {
        for (text, setting) in [
            ("auth:\n  users_file: $V", "auth.users_file: "),
            ("auth: {users_file: \"$V/users.yaml\"}", "auth.users_file: "),
            ("auth: {users_file: 'a # $V'}", "auth.users_file: "),
            ("auth:\n  users_file: >-\n    $V", "auth.users_file: "),
            ("auth:\n  users_file: |-\n    # $V", "auth.users_file: "),
            ("auth:\n  users_file: !!str $V", "auth.users_file: "),
            ("auth: {jwt: {authorized_party: [$V]}}", "auth.jwt.authorized_party: "),
            ("auth: $V", "auth: "),
            ("server:\n  log_level: info\n  $V\n  log_format: json", "server: "),
            ("frontend: {grpc_client_config: {tls_enabled: $V}}", "frontend.grpc_client_config.tls_enabled: "),
            ("ingester: {chunk_idle_period: $V}", "ingester.chunk_idle_period: "),
            ("syslog: {listeners: [{tls_config: {ca_file: $V}}]}", "syslog.listeners.tls_config.ca_file: "),
            ("common: {path_prefix: &a '$V'}\nauth: {users_file: *a}", "common.path_prefix: "),
            ("common: {path_prefix: '${SET}'}\nauth: {users_file: $V}", "auth.users_file: "),
            ("# ${UNSET:=a} ${EMPTY:=a}\nauth: {users_file: $V}", "auth.users_file: "),
            ("# write ${ and a name\nauth: {users_file: $V}", "auth.users_file: "),
            ("memberlist:\n  join_members:\n    - a\n    $V", ""),
            ("auth_enabled: true\n$V", ""),
        ] {
            for (name, form) in [("UNSET", ""), ("EMPTY", ""), ("BLANK", ""), ("UNSET", ":?")] {
                let line = 1 + text.split_once("$V").unwrap().0.matches('\n').count();
                let expect = format!("c.yaml line {line}: {setting}{}", without_value(name));
                assert_stops_servers_and_warns_the_tool(&text.replace("$V", &format!("${{{name}{form}}}")), &expect);
            }
        }
    }

    #[test]
    fn a_variable_within_a_default_is_refused() {
        let text = "common: {path_prefix: '${UNSET:-${OTHER}}'}";
        let (errors, _) = findings(Program::Server, text);
        assert!(errors.len() == 1 && errors[0].contains("the default of ${UNSET} has another variable"), "{errors:?}");
    }

    #[test]
    fn a_required_variable_has_its_own_message() {
        let expect = "c.yaml line 1: common.path_prefix: ${EMPTY} has no value: see: the wiki";
        assert_stops_servers_and_warns_the_tool("common: {path_prefix: ${EMPTY:?see: the wiki}}", expect);
    }

    #[test]
    fn a_name_in_a_replacement_is_a_variable_unless_a_regex_has_that_group() {
        for (text, setting) in [
            ("ruler: {alert_relabel_configs: [{target_label: a, replacement: '$V'}]}", "ruler.alert_relabel_configs"),
            (
                "limits_config: {ingestion_rules: [{name: a, action: replace, regex: '(?P<n>a)', replacement: '$V'}]}",
                "limits_config.ingestion_rules",
            ),
        ] {
            let cause = without_value("UNSET").replace("no value", "no value, and no regex has a group 'UNSET'");
            let expect = format!("c.yaml line 1: {setting}.replacement: {cause}");
            assert_stops_servers_and_warns_the_tool(&text.replace("$V", "${UNSET}"), &expect);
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
