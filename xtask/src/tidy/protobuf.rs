//! The code that is generated from `proto/` is committed, so that building Skald compiles no protobuf compiler.

use std::fs;

use crate::cargo::workspace;

/// Each generated file with its sources.
const GENERATED: [(&str, &[&str]); 2] = [
    ("crates/net/http-formats/generated/logproto.rs", &["push.proto"]),
    (
        "crates/net/wire/generated/skald.v1.rs",
        &[
            "common.proto",
            "compactor.proto",
            "distributor.proto",
            "ingester.proto",
            "gateway.proto",
            "process.proto",
            "query.proto",
            "survey.proto",
        ],
    ),
];

#[test]
fn generated_code_is_current() {
    let mut outdated = Vec::new();
    for (path, sources) in GENERATED {
        let (committed, folder) = (workspace().join(path), tempfile::tempdir().unwrap());
        let descriptors = protox::compile(sources, [workspace().join("proto")]).unwrap();
        tonic_prost_build::configure().bytes(".").out_dir(&folder).compile_fds(descriptors).unwrap();
        let code = fs::read(folder.path().join(committed.file_name().unwrap())).unwrap();
        if fs::read(&committed).unwrap_or_default() != code {
            fs::write(&committed, code).unwrap();
            outdated.push(path);
        }
    }
    assert!(outdated.is_empty(), "these were out of date, and are now renewed; commit them: {outdated:?}");
}
