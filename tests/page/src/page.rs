//! Steps in the web UI that many tests take.

use anyhow::{Result, ensure};
use serde_json::json;

use crate::{Browser, Key};

impl Browser {
    /// Replaces the query with `text`, and runs it.
    ///
    /// # Errors
    /// If the browser rejects the input.
    pub async fn search(&self, text: &str) -> Result<()> {
        self.type_query(text).await?;
        self.press(Key::Enter).await
    }

    /// Replaces the query with `text`, without running it.
    ///
    /// # Errors
    /// If the browser rejects the input.
    pub async fn type_query(&self, text: &str) -> Result<()> {
        self.run("const query = document.getElementById('query'); query.focus(); query.select();").await?;
        self.devtools("Input.insertText", json!({"text": text})).await.map(drop)
    }

    /// Opens the menu of the toolbar, and clicks an item.
    ///
    /// # Errors
    /// If the item does not appear.
    pub async fn click_in_menu(&self, css: &str, text: &str) -> Result<()> {
        self.click("#show-menu", "More").await?;
        self.click(css, text).await
    }

    /// Waits until the editor has `text`.
    ///
    /// # Errors
    /// On timeout.
    pub async fn has_query(&self, text: &str) -> Result<()> {
        self.until(&format!("document.getElementById('query').value === {}", json!(text))).await.map(drop)
    }

    /// Waits until the texts of the elements that match `css` are `expect`.
    ///
    /// # Errors
    /// On timeout.
    pub async fn lists<T: AsRef<str>>(&self, css: &str, expect: &[T]) -> Result<()> {
        let expect = json!(expect.iter().map(AsRef::as_ref).collect::<Vec<_>>());
        let texts = format!("[...document.querySelectorAll({})].map((e) => e.textContent)", json!(css));
        self.until(&format!("JSON.stringify({texts}) === JSON.stringify({expect})")).await.map(drop)
    }

    /// Makes the page put the text of a download into `window.downloaded`, and copied text into `window.copied`.
    ///
    /// # Errors
    /// If the script throws.
    pub async fn keep_downloads(&self) -> Result<()> {
        let script = "URL.createObjectURL = (blob) => { blob.text().then((text) => { window.downloaded = text; }); };
                      HTMLAnchorElement.prototype.click = () => {};
                      navigator.clipboard.writeText = async (text) => { window.copied = text; };";
        self.run(script).await.map(drop)
    }

    /// Checks that the console is empty.
    ///
    /// # Errors
    /// Its messages.
    pub async fn has_no_problems(&self) -> Result<()> {
        let problems = self.problems().await?;
        ensure!(problems.is_empty(), "{problems:?}");
        Ok(())
    }
}
