//! Headless Chromium, controlled through `chromedriver` with the WebDriver protocol (JSON over HTTP).

use std::{
    fs,
    io::{Read, Write},
    net::{Ipv4Addr, TcpStream},
    os::unix::fs::MetadataExt,
    path::Path,
    process::Stdio,
    time::{Duration, Instant},
};

use anyhow::{Context, Result, bail, ensure};
use serde_json::{Value, json};
use tempfile::TempDir;
use tokio::{
    io::{AsyncBufReadExt, BufReader},
    process::{Child, Command},
};

use crate::client;

/// Timeout for every wait. Waits take under a second unless something is broken.
const TIMEOUT: Duration = Duration::from_secs(30);

/// Interval between polls of the page.
const POLL_INTERVAL: Duration = Duration::from_millis(30);

/// Attempts to start the driver. It picks a port that is free for IPv4, and exits if that port is taken for IPv6.
const PORTS_MAX: usize = 10;

/// Flags that disable the window, the GPU and background activity. Over a pipe, the browser notices if its driver dies.
const ARGUMENTS: [&str; 8] = [
    "--remote-debugging-pipe",
    "--headless=new",
    "--disable-gpu",
    "--disable-dev-shm-usage",
    "--disable-quic",
    "--disable-component-update",
    "--disable-background-networking",
    // The address bar's popups are pages of their own, and loading them doubles the CPU time of a start.
    "--disable-features=WebUIOmniboxPopup,WebUIOmniboxAimPopup",
];

/// The JSON key of element references in WebDriver.
const ELEMENT: &str = "element-6066-11e4-a52e-4f735466cecf";

/// Non-printing keys.
#[derive(Clone, Copy, Debug)]
pub enum Key {
    /// The Enter key.
    Enter,
    /// The Escape key.
    Escape,
    /// The Tab key.
    Tab,
    /// The down arrow.
    Down,
}

impl Key {
    /// Returns the character that stands for the key in [`Browser::write`].
    #[must_use]
    pub fn code(self) -> &'static str {
        match self {
            Self::Enter => "\u{e007}",
            Self::Escape => "\u{e00c}",
            Self::Tab => "\u{e004}",
            Self::Down => "\u{e015}",
        }
    }
}

/// A browser with one page.
pub struct Browser {
    // Dropping this kills the driver.
    _driver: Child,
    port: u16,
    // Temporary files of the driver, which is killed and so cannot clean up.
    _folder: TempDir,
    http: reqwest::Client,
    session: String,
}

impl Browser {
    /// Starts a browser with a viewport of this size.
    ///
    /// # Errors
    /// If the browser does not start.
    pub async fn start(width: u32, height: u32) -> Result<Self> {
        Self::start_with(width, height, &[]).await
    }

    /// Like [`Browser::start`], with more `flags` for Chromium.
    ///
    /// # Errors
    /// If the browser does not start.
    pub async fn start_with(width: u32, height: u32, flags: &[&str]) -> Result<Self> {
        let folder = tempfile::tempdir().context("a folder")?;
        let (driver, port) = driver(folder.path()).await?;
        let http = client();
        let mut arguments = [&ARGUMENTS[..], flags].concat();
        // Chromium's sandbox does not work as root.
        if fs::metadata("/proc/self").context("/proc")?.uid() == 0 {
            arguments.push("--no-sandbox");
        }
        let capabilities = json!({
            "capabilities": {"alwaysMatch": {
                "goog:chromeOptions": {"args": arguments},
                "goog:loggingPrefs": {"browser": "ALL"},
            }}
        });
        let url = format!("http://127.0.0.1:{port}/session");
        let mut browser = Self { _driver: driver, port, _folder: folder, http, session: url.clone() };
        let session = browser.call("", capabilities).await.context("no browser")?;
        browser.session = format!("{url}/{}", session["sessionId"].as_str().context("no session")?);
        // A window is at least 500 pixels wide, so emulate the viewport size.
        let size = json!({"width": width, "height": height, "deviceScaleFactor": 1, "mobile": width < 500});
        browser.devtools("Emulation.setDeviceMetricsOverride", size).await?;
        Ok(browser)
    }

    async fn call(&self, path: &str, body: Value) -> Result<Value> {
        let response =
            self.http.post(format!("{}{path}", self.session)).json(&body).send().await.context("WebDriver")?;
        let is_done = response.status().is_success();
        let mut response: Value = response.json().await.context("WebDriver")?;
        ensure!(is_done, "{path} {body}: {}", response["value"]["message"]);
        Ok(response["value"].take())
    }

    /// Calls a Chrome DevTools Protocol method.
    ///
    /// # Errors
    /// If the browser rejects the call.
    pub async fn devtools(&self, method: &str, parameters: Value) -> Result<Value> {
        self.call("/goog/cdp/execute", json!({"cmd": method, "params": parameters})).await
    }

    /// Opens `url` and waits until it has loaded.
    ///
    /// # Errors
    /// If navigation fails.
    pub async fn open(&self, url: &str) -> Result<()> {
        self.call("/url", json!({"url": url})).await.map(drop)
    }

    /// Evaluates a JavaScript expression in the page.
    ///
    /// # Errors
    /// If the expression throws.
    pub async fn value(&self, expression: &str) -> Result<Value> {
        self.call("/execute/sync", json!({"script": format!("return {expression}"), "args": []})).await
    }

    /// Runs a script in the page and awaits the promise that it returns.
    ///
    /// # Errors
    /// If the script throws.
    pub async fn run(&self, script: &str) -> Result<Value> {
        let script =
            format!("const done = arguments[0]; (async () => {{ {script} }})().then(done, (e) => done(String(e)))");
        self.call("/execute/async", json!({"script": script, "args": []})).await
    }

    /// Waits until a JavaScript expression is neither null nor false, and returns its value.
    ///
    /// # Errors
    /// On timeout. The error includes the page's text.
    pub async fn until(&self, expression: &str) -> Result<Value> {
        let begun = Instant::now();
        loop {
            let value = self.value(expression).await?;
            if !matches!(value, Value::Null | Value::Bool(false)) {
                return Ok(value);
            }
            if begun.elapsed() > TIMEOUT {
                let shown = self.value("document.body.innerText").await?;
                bail!("never: {expression}\n{}\n{:?}", shown.as_str().unwrap_or_default(), self.problems().await?);
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    /// Waits until a visible element that matches `css` contains `text`.
    ///
    /// # Errors
    /// On timeout.
    pub async fn shows(&self, css: &str, text: &str) -> Result<()> {
        let expression = format!(
            "[...document.querySelectorAll({})].some((e) => e.checkVisibility() && e.innerText.includes({}))",
            json!(css),
            json!(text)
        );
        self.until(&expression).await.map(drop)
    }

    /// Waits for an element that matches `css` and contains `text`, and clicks the first one.
    ///
    /// # Errors
    /// If there is no such element, or another element covers it.
    pub async fn click(&self, css: &str, text: &str) -> Result<()> {
        let id = self.find(css, text).await?;
        self.call(&format!("/element/{id}/click"), json!({})).await.map(drop)
    }

    /// Like [`Browser::click`], twice in quick succession.
    ///
    /// # Errors
    /// If there is no such element.
    pub async fn double_click(&self, css: &str, text: &str) -> Result<()> {
        let element = json!({ELEMENT: self.find(css, text).await?});
        let script = "arguments[0].scrollIntoView({block: 'center'}); return arguments[0].getBoundingClientRect()";
        let place = self.call("/execute/sync", json!({"script": script, "args": [element]})).await?;
        let [x, y] = ["x", "y"].map(|name| place[name].as_f64().unwrap_or_default() + 8.0);
        for (kind, count) in [("mousePressed", 1), ("mouseReleased", 1), ("mousePressed", 2), ("mouseReleased", 2)] {
            let event = json!({"type": kind, "x": x, "y": y, "button": "left", "clickCount": count});
            self.devtools("Input.dispatchMouseEvent", event).await?;
        }
        Ok(())
    }

    async fn find(&self, css: &str, text: &str) -> Result<String> {
        self.shows(css, text).await?;
        let find = format!(
            "[...document.querySelectorAll({})].find((e) => e.checkVisibility() && e.innerText.includes({}))",
            json!(css),
            json!(text)
        );
        // A part that is still being filled moves the elements below it.
        self.until(&format!("!{find}?.closest('#start > [aria-busy] ~ *')")).await?;
        let element = self.value(&find).await?;
        element[ELEMENT].as_str().map(str::to_owned).with_context(|| format!("{css} {text} has gone"))
    }

    /// Types `text` into the focused element.
    ///
    /// # Errors
    /// If the browser rejects the input.
    pub async fn write(&self, text: &str) -> Result<()> {
        let keys = text.chars().map(String::from);
        let keys =
            keys.flat_map(|key| [json!({"type": "keyDown", "value": key}), json!({"type": "keyUp", "value": key})]);
        let actions = json!({"actions": [{"type": "key", "id": "keys", "actions": keys.collect::<Vec<_>>()}]});
        self.call("/actions", actions).await.map(drop)
    }

    /// Presses a non-printing key.
    ///
    /// # Errors
    /// If the browser rejects the input.
    pub async fn press(&self, key: Key) -> Result<()> {
        self.write(key.code()).await
    }

    /// Drags the mouse between two points of the window.
    ///
    /// # Errors
    /// If the browser rejects the input.
    pub async fn drag(&self, from: (i64, i64), to: (i64, i64)) -> Result<()> {
        let at = |(x, y)| json!({"type": "pointerMove", "duration": 20, "x": x, "y": y});
        let (down, up) = (json!({"type": "pointerDown", "button": 0}), json!({"type": "pointerUp", "button": 0}));
        let steps = json!([at(from), down, at(to), up]);
        self.call("/actions", json!({"actions": [{"type": "pointer", "id": "mouse", "actions": steps}]}))
            .await
            .map(drop)
    }

    /// Returns the browser's console messages, except for network errors, which the page displays itself.
    ///
    /// # Errors
    /// If the log cannot be read.
    pub async fn problems(&self) -> Result<Vec<String>> {
        let log = self.call("/se/log", json!({"type": "browser"})).await?;
        let messages = log.as_array().context("no log")?.iter().filter(|entry| entry["source"] != "network");
        Ok(messages.filter_map(|entry| entry["message"].as_str().map(str::to_owned)).collect())
    }
}

impl Drop for Browser {
    fn drop(&mut self) {
        // If this fails, the driver is gone already, and the closed pipe ends the browser.
        let _ = quit(self.port, self.session.rsplit('/').next().unwrap_or_default());
    }
}

/// Ends a session. The driver answers once its browser has exited. This blocks, because a destructor cannot await.
fn quit(port: u16, session: &str) -> std::io::Result<()> {
    let mut driver = TcpStream::connect((Ipv4Addr::LOCALHOST, port))?;
    driver.set_read_timeout(Some(TIMEOUT))?;
    driver.write_all(format!("DELETE /session/{session} HTTP/1.1\r\nHost: 127.0.0.1:{port}\r\n\r\n").as_bytes())?;
    driver.read_exact(&mut [0])
}

/// Starts a driver with its temporary files in `folder`, and returns it with its port.
async fn driver(folder: &Path) -> Result<(Child, u16)> {
    let mut command = Command::new("chromedriver");
    command.env("TMPDIR", folder);
    command.arg("--port=0").stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::null()).kill_on_drop(true);
    for _ in 0..PORTS_MAX {
        let mut driver = command.spawn().context("chromedriver; `cargo xtask test` installs it")?;
        if let Some(port) = port(&mut driver).await? {
            return Ok((driver, port));
        }
    }
    bail!("chromedriver finds no port")
}

/// Returns the port that the driver prints when it is ready, or `None` if it exits.
async fn port(driver: &mut Child) -> Result<Option<u16>> {
    let mut lines = BufReader::new(driver.stdout.take().context("no output")?).lines();
    let reading = async {
        while let Some(line) = lines.next_line().await? {
            let port = line.rsplit_once("on port ").map(|(_, port)| port.trim_end_matches('.'));
            if let Some(port) = port.and_then(|port| port.parse().ok()).filter(|port| *port > 0) {
                return anyhow::Ok(Some(port));
            }
        }
        Ok(None)
    };
    let port = tokio::time::timeout(TIMEOUT, reading).await.context("chromedriver does not start")??;
    // Keep draining the output, so that later writes do not fail.
    tokio::spawn(async move { while let Ok(Some(_)) = lines.next_line().await {} });
    Ok(port)
}
