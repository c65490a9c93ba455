//! `proto/` stays compatible with the last release, because two versions run together during a rollout.
//!
//! A field or an enum value may go only if `reserved` has its number. A message may go once no field or method has that type.

use std::{collections::BTreeSet, env, fs, path::Path};

use protox::{Compiler, prost_reflect::DescriptorPool};

use super::read;
use crate::cargo::workspace;

/// The output of [`describe`] for the last release.
const RELEASED: &str = "xtask/released-protocol.txt";

/// If this variable is set, the test first replaces [`RELEASED`].
const RECORD: &str = "SKALD_RECORD_PROTOCOL";

fn compile(folder: &Path) -> DescriptorPool {
    let files = fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path());
    let mut compiler = Compiler::new([folder]).unwrap();
    compiler.open_files(files.filter(|file| file.extension().is_some_and(|it| it == "proto"))).unwrap();
    compiler.descriptor_pool()
}

/// Returns a line for each field, enum value and method, such as `skald.v1.Range 1 from_ns Optional int64`.
fn describe(pool: &DescriptorPool) -> BTreeSet<String> {
    let mut lines = BTreeSet::new();
    for message in pool.all_messages() {
        for field in message.fields() {
            let (scope, number, name) = (message.full_name(), field.number(), field.name());
            let oneof = field.containing_oneof().map_or(String::new(), |oneof| format!(" in {}", oneof.name()));
            lines.insert(format!("{scope} {number} {name} {:?} {:?}{oneof}", field.cardinality(), field.kind()));
        }
    }
    for scope in pool.all_enums() {
        lines.extend(scope.values().map(|value| format!("{} {} {}", scope.full_name(), value.number(), value.name())));
    }
    for service in pool.services() {
        for method in service.methods() {
            let stream = |is_stream| if is_stream { "stream " } else { "" };
            let input = format!("{}{}", stream(method.is_client_streaming()), method.input().full_name());
            let output = format!("{}{}", stream(method.is_server_streaming()), method.output().full_name());
            lines.insert(format!("{} {} {input} -> {output}", service.full_name(), method.name()));
        }
    }
    lines
}

/// Returns whether the subject of a released `line` was removed in a compatible way.
fn is_retired(line: &str, pool: &DescriptorPool) -> bool {
    let words: Vec<_> = line.split(' ').collect();
    // A method has no number.
    let Ok(number) = words[1].parse::<i32>() else { return false };
    if let Some(message) = pool.get_message_by_name(words[0]) {
        message.reserved_ranges().any(|range| range.contains(&number.cast_unsigned()))
    } else if let Some(scope) = pool.get_enum_by_name(words[0]) {
        scope.reserved_ranges().any(|range| range.contains(&number))
    } else {
        // The lines of the type's users decide.
        true
    }
}

/// Returns the `released` lines that `pool` breaks.
fn broken<'a>(released: impl Iterator<Item = &'a str>, pool: &DescriptorPool) -> Vec<&'a str> {
    let current = describe(pool);
    released.filter(|line| !current.contains(*line) && !is_retired(line, pool)).collect()
}

#[test]
fn the_released_protocol_is_kept() {
    let pool = compile(&workspace().join("proto"));
    if env::var_os(RECORD).is_some() {
        let text: String = describe(&pool).into_iter().map(|line| line + "\n").collect();
        fs::write(workspace().join(RELEASED), text).unwrap();
    }
    let released = read(RELEASED);
    assert!(released.lines().count() > 100, "{RELEASED} is incomplete");
    let broken = broken(released.lines(), &pool);
    assert!(
        broken.is_empty(),
        "proto/ has changed these; restore each, or remove it and reserve its number: {broken:#?}"
    );
}

#[test]
fn only_additions_and_reserved_removals_pass() {
    let source = "syntax = 'proto3'; message M { int64 a = 1; string b = 2; Inner c = 3; } message Inner { E e = 1; } \
                  enum E { X = 0; Y = 1; } service S { rpc Call(M) returns (M); }";
    let pool = |source: &str| {
        let folder = tempfile::tempdir().unwrap();
        fs::write(folder.path().join("a.proto"), source).unwrap();
        compile(folder.path())
    };
    let released = describe(&pool(source));
    for (from, to, is_compatible) in [
        ("string b = 2;", "string b = 2; bool d = 4;", true),
        ("string b = 2;", "reserved 2;", true),
        ("Y = 1;", "reserved 1;", true),
        ("Inner c = 3; } message Inner { E e = 1; }", "reserved 3; }", true),
        ("string b = 2;", "", false),
        ("string b = 2;", "reserved 4;", false),
        ("b = 2", "b = 4", false),
        ("int64 a", "sint64 a", false),
        ("int64 a", "repeated int64 a", false),
        ("int64 a = 1; string b = 2;", "oneof o { int64 a = 1; string b = 2; }", false),
        ("Inner", "Other", false),
        ("Y = 1;", "", false),
        ("rpc Call(M) returns (M);", "", false),
        ("returns (M)", "returns (stream M)", false),
    ] {
        let broken = broken(released.iter().map(String::as_str), &pool(&source.replace(from, to)));
        assert_eq!(broken.is_empty(), is_compatible, "{from} -> {to}: {broken:?}");
    }
}
