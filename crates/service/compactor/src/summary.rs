//! What a compactor has done, for whoever asked and for its metrics.

/// What a compactor has done, summed up.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, serde::Serialize)]
pub struct FoldSummary {
    /// Folds committed.
    pub folds: u64,
    /// Merges committed.
    pub merges: u64,
    /// Commits by which something expired.
    pub expirations: u64,
    /// Commits for delete requests.
    pub purges: u64,
    /// Jobs thrown away because another compactor committed first.
    pub lost: u64,
    /// Flushed objects consumed.
    pub objects: u64,
    /// Sections made.
    pub sections: u64,
    /// Rows read.
    pub rows: u64,
    /// Rows dropped as copies.
    pub duplicates: u64,
    /// Rows dropped because they had expired.
    pub expired_rows: u64,
    /// Rows removed by delete requests.
    pub deleted_rows: u64,
    /// Bytes of pack objects written.
    pub written_bytes: u64,
    /// The newest root generation known at the end.
    pub generation: u64,
}

impl FoldSummary {
    /// Whether a job is in the catalog, and not lost.
    pub(crate) fn is_committed(&self) -> bool {
        self.lost == 0
    }

    /// The commits of a job: one, or none when it is lost.
    pub(crate) fn commits(&self) -> u64 {
        u64::from(self.is_committed())
    }

    /// Whether there was anything to do.
    pub(crate) fn is_idle(&self) -> bool {
        self.folds + self.merges + self.expirations + self.purges + self.lost == 0
    }

    /// Adds the counts of `other`.
    pub(crate) fn add(&mut self, other: &Self) {
        self.folds += other.folds;
        self.merges += other.merges;
        self.expirations += other.expirations;
        self.purges += other.purges;
        self.lost += other.lost;
        self.objects += other.objects;
        self.sections += other.sections;
        self.rows += other.rows;
        self.duplicates += other.duplicates;
        self.expired_rows += other.expired_rows;
        self.deleted_rows += other.deleted_rows;
        self.written_bytes += other.written_bytes;
    }
}
