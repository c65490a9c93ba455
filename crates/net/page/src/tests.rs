//! Tests of the served files, from a client's point of view.

use std::{collections::BTreeSet, io::Read, path::Path};

use axum::{
    Router,
    body::Body,
    http::{Request, Response, header},
};
use http_body_util::BodyExt;
use tower::ServiceExt;

use crate::{
    Page,
    files::{ALL, HOME},
};

async fn get(path: &str, headers: &[(header::HeaderName, &str)]) -> Response<Body> {
    let page = Page::new("./");
    let router = Router::new().route("/", page.home()).merge(page.assets());
    let request = headers.iter().fold(Request::get(path), |request, (name, value)| request.header(name, *value));
    router.oneshot(request.body(Body::empty()).unwrap()).await.unwrap()
}

async fn text(response: Response<Body>) -> String {
    let is_compressed = response.headers().contains_key(header::CONTENT_ENCODING);
    let bytes = response.into_body().collect().await.unwrap().to_bytes();
    let mut text = String::new();
    match is_compressed {
        true => flate2::read::GzDecoder::new(&*bytes).read_to_string(&mut text).unwrap(),
        false => (&*bytes).read_to_string(&mut text).unwrap(),
    };
    text
}

#[test]
fn every_file_of_the_folder_is_served() {
    let assets = Path::new(concat!(env!("CARGO_MANIFEST_DIR"), "/assets"));
    let list = |folder: &Path| folder.read_dir().unwrap().map(|entry| entry.unwrap().path()).collect::<Vec<_>>();
    let files = list(assets).into_iter().flat_map(|path| if path.is_dir() { list(&path) } else { vec![path] });
    let there: BTreeSet<_> = files.map(|path| path.strip_prefix(assets).unwrap().display().to_string()).collect();
    let served: BTreeSet<_> = ALL.iter().map(|(name, _)| (*name).to_owned()).collect();
    assert_eq!(there, served);
}

#[test]
fn a_module_imports_only_from_its_own_and_lower_layers() {
    let rows = include_str!("lib.rs").lines().filter_map(|line| line.strip_prefix("//! | `")?.split_once('`'));
    let layers: Vec<_> = rows.map(|(folder, _)| folder).collect();
    let layer = |folder| layers.iter().position(|it| *it == folder).unwrap_or_else(|| panic!("{folder} is no layer"));
    let mut imports = 0;
    for (name, text) in ALL.iter().filter(|(name, _)| name.ends_with(".js")) {
        let Some((own, _)) = name.split_once('/') else { continue };
        // Static imports, dynamic imports and the types in JSDoc all quote a relative path.
        for path in text.split(['\'', '"', '`']).filter_map(|quoted| quoted.strip_prefix("../")) {
            let folder = path.split('/').next().unwrap();
            assert!(layer(folder) < layer(own), "{name} imports {path} from a higher layer: see the table in lib.rs");
            imports += 1;
        }
    }
    assert!(imports > 100, "only {imports} imports were found");
}

#[tokio::test]
async fn the_page_links_to_immutable_files() {
    let home = text(get("/", &[]).await).await;
    assert!(home.contains("<base href=\"./\">") && !home.contains('{'), "{home}");
    let addresses = home.split('"').filter(|text| text.starts_with("assets/"));
    let addresses: Vec<_> = addresses.map(|address| format!("/{address}")).collect();
    assert!(addresses.len() > 10, "{addresses:?}");
    for address in addresses {
        let file = get(&address, &[(header::ACCEPT_ENCODING, "br, gzip")]).await;
        assert_eq!(file.status(), 200, "{address}");
        assert_eq!(file.headers()[header::CACHE_CONTROL], "public, max-age=31536000, immutable", "{address}");
        assert_eq!(file.headers()[header::CONTENT_ENCODING], "gzip", "{address}");
        let name = address.splitn(4, '/').last().unwrap();
        let (_, expect) = ALL.iter().find(|(known, _)| *known == name).unwrap();
        assert_eq!(text(file).await.trim_end(), crate::serve::without_comments(expect).trim_end(), "{address}");
    }
}

#[tokio::test]
async fn unversioned_urls_are_revalidated() {
    // The status pages use unversioned URLs, and a page of another version must work too.
    for path in ["/assets/status.css", "/assets/style/look.css", "/assets/0123/api/api.js", "/assets/0123/main.js", "/"]
    {
        let first = get(path, &[]).await;
        assert_eq!(
            (first.status().as_u16(), &first.headers()[header::CACHE_CONTROL]),
            (200, &"no-cache".parse().unwrap())
        );
        let etag = first.headers()[header::ETAG].to_str().unwrap().to_owned();
        for (sent, status) in [(etag.as_str(), 304), ("\"other\"", 200)] {
            assert_eq!(get(path, &[(header::IF_NONE_MATCH, sent)]).await.status(), status, "{path} {sent}");
        }
    }
    assert_eq!(get("/assets/0123/nothing.js", &[]).await.status(), 404);
}

#[test]
fn nothing_makes_markup_of_text() {
    let forbidden = ["innerHTML", "outerHTML", "insertAdjacentHTML", "document.write", "DOMParser", "eval(", "setHTML"];
    for (name, text) in ALL {
        for word in forbidden {
            assert!(!text.contains(word), "{name} uses {word}");
        }
        let is_own = *name == HOME || !text.contains("https://");
        assert!(is_own, "{name} names another place");
    }
}

#[test]
fn only_whole_lines_of_comments_are_left_out() {
    let source = "// a\n/**\n * b\n */\n* {}\n  /** c */ (d);\n  /** e */\n'//f'\n";
    assert_eq!(crate::serve::without_comments(source), "\n\n\n\n* {}\n  /** c */ (d);\n\n'//f'\n");
}
