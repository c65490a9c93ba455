//! The protocol, and the tempting shortcuts that break it. Production code knows nothing of them.

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Variant {
    Protocol,
    /// The protocol with `distributor.send_quorum_only`: the last replica gets a frame if another fails or is late.
    QuorumOnly,
    /// The same, but a frame is acknowledged from one copy.
    OneCopy,
    /// A standby drops all frames of an owner up to the newest that it has committed.
    Watermark,
    /// An owner confirms a frame of which it refused a stream.
    ReceiptForRefused,
    /// The first object of a split memtable covers its frames.
    CoveredByFirstPart,
    /// A standby does not send readers to the objects that cover its frames.
    NoNeedForCovered,
    /// A replica goes by the present ring instead of the set that was written to, and leaves the frame to its new set.
    ReplicasByRing,
    /// Readers take any answer of an owner for one that has all its confirmed frames.
    IgnoreProgress,
    /// Confirmations outlive a restart of the owner.
    TrustAcrossRestarts,
    /// After a crash, a sequence number also gets the rows that arrived after its memtable was frozen.
    RefreezeAtReplay,
    /// Readers compare frames instead of lines, so a retry counts again.
    DeduplicateByFrame,
    /// Readers add the rows of the bucket to those of ingesters, although a commit may lie between the two reads.
    AddViewToMemory,
}

impl Variant {
    pub(crate) const BROKEN: [Self; 11] = [
        Self::OneCopy,
        Self::Watermark,
        Self::ReceiptForRefused,
        Self::CoveredByFirstPart,
        Self::NoNeedForCovered,
        Self::ReplicasByRing,
        Self::IgnoreProgress,
        Self::TrustAcrossRestarts,
        Self::RefreezeAtReplay,
        Self::DeduplicateByFrame,
        Self::AddViewToMemory,
    ];

    pub(crate) fn has_spares(self) -> bool {
        matches!(self, Self::QuorumOnly | Self::OneCopy)
    }
}
