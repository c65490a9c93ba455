//! Compiles `proto/` without a system `protoc`.

fn main() -> Result<(), Box<dyn std::error::Error>> {
    // Relative to the package, where cargo runs this: a build folder may serve another checkout.
    let root = "../../../proto";
    println!("cargo::rerun-if-changed={root}");
    let files = ["common.proto", "ingester.proto", "gateway.proto", "query.proto", "survey.proto"];
    let descriptors = protox::compile(files, [root])?;
    tonic_prost_build::configure().bytes(".").compile_fds(descriptors)?;
    Ok(())
}
