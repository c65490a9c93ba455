//! The states of anything that is probed: a dependency of a process, or one peer of a caller.
//!
//! A call that fails or hangs changes no state. It raises a *suspicion*, and a probe decides.

/// The verdict of probes, from best to worst.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Status {
    /// It passes its probes.
    #[default]
    Working,
    /// It answers late, or its probes have not agreed for long enough.
    Degraded,
    /// It fails its probes.
    Failing,
}
