//! Compiles `proto/push.proto` without a system `protoc`.

fn main() -> Result<(), Box<dyn std::error::Error>> {
    // The path is relative to the package, because one build folder may serve several checkouts.
    let root = "../../../proto";
    println!("cargo::rerun-if-changed={root}/push.proto");
    let descriptors = protox::compile(["push.proto"], [root])?;
    tonic_prost_build::configure().bytes(".").compile_fds(descriptors)?;
    Ok(())
}
