//! Names of a bucket's operations.

/// The operations of a [`BlobStore`](crate::BlobStore), for counting and for faults.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum Operation {
    /// `create` and `create_from_file`.
    Create,
    /// `put`.
    Put,
    /// `get`.
    Get,
    /// `get_range`, and each joined range of `get_ranges`.
    GetRange,
    /// `get_suffix`.
    GetSuffix,
    /// `head`.
    Head,
    /// `list`.
    List,
    /// `delete`.
    Delete,
}

impl Operation {
    /// All operations, in the order of their discriminants.
    pub const ALL: [Operation; 8] = [
        Operation::Create,
        Operation::Put,
        Operation::Get,
        Operation::GetRange,
        Operation::GetSuffix,
        Operation::Head,
        Operation::List,
        Operation::Delete,
    ];
}
