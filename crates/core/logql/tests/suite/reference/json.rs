//! JSON as the language reads it: fields in their order, raw numbers, partial results before an error.

/// A value; numbers, booleans and everything skipped are raw text.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum Json {
    Object(Vec<(String, Json)>, String),
    Array(Vec<Json>, String),
    Text(String),
    Bare(String),
}

impl Json {
    /// The value as an expression yields it.
    pub(super) fn text(&self) -> String {
        match self {
            Self::Object(_, raw) | Self::Array(_, raw) => raw.clone(),
            Self::Text(text) => text.clone(),
            Self::Bare(raw) if raw == "null" => String::new(),
            Self::Bare(raw) => raw.clone(),
        }
    }
}

/// Reads an object, and tells `visit` of each field, path and value, as soon as it is complete; fields of
/// objects inside come before the object's end is seen. `Err` where it is no object or breaks off.
pub(super) fn object(text: &str, visit: &mut dyn FnMut(&[String], &Json)) -> Result<(), ()> {
    let mut reader = Reader { text, at: 0, into_arrays: false };
    reader.blank();
    reader.object(&mut Vec::new(), visit).map(|_| ())
}

/// The first value that `path` leads to, be the text broken behind it. A step is `.name`, `["name"]` or `[n]`.
pub(super) fn lookup(text: &str, path: &str) -> Option<Json> {
    let steps: Vec<String> = super::regex(r#"\["[^"]*"\]|\[[0-9]+\]|[a-z0-9_]+"#)
        .find_iter(path)
        .map(|step| step.as_str().strip_prefix("[\"").map_or(step.as_str(), |s| &s[..s.len() - 2]).to_owned())
        .collect();
    let mut found = None;
    let mut visit = |path: &[String], value: &Json| {
        if found.is_none() && *path == *steps {
            found = Some(value.clone());
        }
    };
    // Whether the text breaks off behind it does not matter.
    let _ = Reader { text, at: 0, into_arrays: true }.value(&mut Vec::new(), &mut visit);
    found
}

/// Resolves the escapes of a string.
pub(super) fn unescape(text: &str) -> Option<String> {
    let mut out = String::new();
    let mut chars = text.chars();
    while let Some(c) = chars.next() {
        if c != '\\' {
            out.push(c);
            continue;
        }
        out.push(match chars.next()? {
            'n' => '\n',
            't' => '\t',
            'r' => '\r',
            'u' => char::from_u32(u32::from_str_radix(&chars.by_ref().take(4).collect::<String>(), 16).ok()?)?,
            c @ ('"' | '\\' | '/' | '\'') => c,
            _ => return None,
        });
    }
    Some(out)
}

struct Reader<'a> {
    text: &'a str,
    at: usize,
    /// Items of arrays are told of too, as steps `[n]`.
    into_arrays: bool,
}

impl Reader<'_> {
    fn blank(&mut self) {
        self.at = self.text.len() - self.text[self.at..].trim_start_matches([' ', '\t', '\n', '\r']).len();
    }

    fn take(&mut self, target: char) -> bool {
        self.blank();
        let found = self.text[self.at..].starts_with(target);
        self.at += usize::from(found);
        found
    }

    fn object(&mut self, path: &mut Vec<String>, visit: &mut dyn FnMut(&[String], &Json)) -> Result<Json, ()> {
        let start = self.at;
        if !self.take('{') {
            return Err(());
        }
        let mut fields = Vec::new();
        let mut more = !self.take('}');
        while more {
            self.blank();
            let key = unescape(self.string()?).ok_or(())?;
            if !self.take(':') {
                return Err(());
            }
            path.push(key.clone());
            self.blank();
            let value = self.value(path, visit)?;
            visit(path, &value);
            path.pop();
            fields.push((key, value));
            more = self.take(',');
            // A comma may stand before the end.
            if self.take('}') {
                break;
            }
            if !more {
                return Err(());
            }
        }
        Ok(Json::Object(fields, self.text[start..self.at].to_owned()))
    }

    fn value(&mut self, path: &mut Vec<String>, visit: &mut dyn FnMut(&[String], &Json)) -> Result<Json, ()> {
        self.blank();
        match self.text[self.at..].chars().next().ok_or(())? {
            // Of an object that breaks off nothing is told, unless a path is looked up.
            '{' if self.into_arrays || self.ends() => self.object(path, visit),
            '{' => Err(()),
            '[' => {
                let start = self.at;
                self.at += 1;
                let mut items = Vec::new();
                let mut more = !self.take(']');
                while more {
                    let item = if self.into_arrays {
                        path.push(format!("[{}]", items.len()));
                        let item = self.value(path, visit)?;
                        visit(path, &item);
                        path.pop();
                        item
                    } else {
                        self.value(&mut Vec::new(), &mut |_, _| {})?
                    };
                    items.push(item);
                    more = self.take(',');
                    if !more && !self.take(']') {
                        return Err(());
                    }
                }
                Ok(Json::Array(items, self.text[start..self.at].to_owned()))
            }
            '"' => Ok(Json::Text(unescape(self.string()?).unwrap_or_default())),
            _ => {
                let rest = &self.text[self.at..];
                let end = rest.find([',', '}', ']', ' ', '\t', '\n', '\r']).unwrap_or(rest.len());
                self.at += end;
                Ok(Json::Bare(rest[..end].to_owned()))
            }
        }
    }

    /// Whether the object that begins here has its closing brace.
    fn ends(&self) -> bool {
        let strings = super::regex(r#""((?:[^"\\]|\\.)*)""#);
        let rest = strings.replace_all(&self.text[self.at..], "");
        let mut depth = 0;
        rest.split_once('"').map_or(&*rest, |(before, _)| before).chars().any(|c| {
            depth += i32::from(c == '{') - i32::from(c == '}');
            depth == 0
        })
    }

    /// The text between quotes, escapes as they are.
    fn string(&mut self) -> Result<&str, ()> {
        let found = super::regex(r#"^"((?:[^"\\]|\\.)*)""#).captures(&self.text[self.at..]).ok_or(())?;
        self.at += found[0].len();
        Ok(found.get(1).map_or("", |text| text.as_str()))
    }
}
