//! The labels of a file's stream.

use std::path::Path;

/// The values of a stream's labels. They have only letters, digits and `._-/`, so they need no escapes.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::peers) struct Names {
    /// The first part of the path.
    pub(in crate::peers) kind: String,
    /// The name of the folder that holds the file, or the file's own if it lies at the top.
    pub(in crate::peers) service: String,
    /// The path without the marks of rotation.
    pub(in crate::peers) file: String,
}

impl Names {
    /// Names the stream of the file at `path`, which is relative to the folder.
    pub(in crate::peers) fn of(path: &Path) -> Self {
        let plain = |c: char| if c.is_alphanumeric() || "._-".contains(c) { c } else { '_' };
        let mut parts: Vec<String> =
            path.iter().map(|part| part.to_string_lossy().chars().map(plain).collect()).collect();
        let file = parts.join("/");
        let name = parts.pop().unwrap_or_default();
        Self { kind: parts.first().unwrap_or(&name).clone(), service: parts.last().unwrap_or(&name).clone(), file }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn labels_come_from_the_path() {
        let cases = [
            ("auth.log", ["auth.log", "auth.log", "auth.log"]),
            ("nginx/error.log", ["nginx", "nginx", "nginx/error.log"]),
            ("pods/shop/my cart/0.log", ["pods", "my_cart", "pods/shop/my_cart/0.log"]),
        ];
        for (path, expected) in cases {
            let Names { kind, service, file } = Names::of(Path::new(path));
            assert_eq!([kind, service, file], expected);
        }
    }
}
