//! Tells a line of JSON that is a record from one that a record of text quotes, such as the body of a response.

use serde_json::{Map, Value};

/// The objects in which ECS and Loguru put the level.
const LEVEL_HOLDERS: [&str; 2] = ["log", "record"];

/// The starts of the names for a level, and the whole short ones. Both are in lower case, and have only letters.
const LEVEL_STARTS: [&str; 4] = ["level", "loglevel", "severity", "logseverity"];
const SHORT_LEVEL_NAMES: [&str; 6] = ["l", "lv", "lvl", "lev", "s", "sev"];

/// Returns whether `line` begins as an object of JSON does. A logger may have cut off its end.
pub(crate) fn is_object(line: &str) -> bool {
    line.strip_prefix('{').is_some_and(|rest| rest.trim_start().starts_with('"'))
}

/// Returns whether `line` is an object with a field for its level. The server decides what that field means.
pub(crate) fn has_level_field(line: &str) -> bool {
    let Ok(object) = serde_json::from_str::<Map<String, Value>>(line) else { return false };
    let holders = LEVEL_HOLDERS.iter().filter_map(|name| object.get(*name)?.as_object());
    holders.chain([&object]).flat_map(Map::keys).any(|key| {
        let name = key.replace(|character: char| !character.is_alphabetic(), "").to_ascii_lowercase();
        SHORT_LEVEL_NAMES.contains(&&*name) || LEVEL_STARTS.iter().any(|start| name.starts_with(start))
    })
}
